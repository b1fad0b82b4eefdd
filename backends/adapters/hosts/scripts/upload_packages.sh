# Stores an archive of packages (gzip) from standard input below $opt, if its checksum is right.
# Q_OWNER; Q_FROM: sha256 of the uncompressed tar; Q_TO: the file.

check_owner
lock
to=$opt/$Q_TO
mkdir -p "${to%/*}"
chmod 0755 "$opt" "${to%/*}"
$gently gzip -dc >"$to.new"
if [ "$(sha256 <"$to.new")" != "$Q_FROM" ]; then
    rm -f "$to.new"
    fail 1 "the packages were damaged during the upload"
fi
mv -f "$to.new" "$to"
