# Stores Quorate's program from standard input, if its checksum is right.
# Q_OWNER; Q_AGENT: its sha256; Q_TO: the name of its file.

check_prepared
lock
mkdir -p "$opt/bin"
chmod 0755 "$opt" "$opt/bin"
program=$opt/bin/$Q_TO
cat >"$program.new"
if [ "$(sha256 <"$program.new")" != "$Q_AGENT" ]; then
    rm -f "$program.new"
    fail 1 "the agent was damaged during the upload"
fi
chmod 0755 "$program.new"
set_selinux_label "$program.new"
mv -f "$program.new" "$program"
