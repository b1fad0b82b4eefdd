# Decompresses an uploaded archive of packages. Q_OWNER; Q_TO: the path of the archive, without `.gz`.

check_owner
lock
$gently gzip -dc "$Q_TO.gz" >"$Q_TO.new"
mv -f "$Q_TO.new" "$Q_TO"
rm -f "$Q_TO.gz"
