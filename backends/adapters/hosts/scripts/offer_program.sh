# Lets the holder of a key read one program from this machine over SSH, or ends that. After access.sh.
# Q_OWNER; Q_FILE: the compressed program; Q_KEY: the public key, or empty to remove it.

check_prepared
if [ -z "$Q_KEY" ]; then
    set_transfer_key ''
    exit 0
fi
chmod 0755 "$opt" "${Q_FILE%/*}"
chmod 0644 "$Q_FILE"
# The key also expires, in case Quorate is interrupted before it removes the key.
expiry=$(date -d "@$(($(date +%s) + 7200))" +%Y%m%d%H%M)
set_transfer_key "restrict,expiry-time=\"$expiry\",command=\"tail -c \\\"+\$SSH_ORIGINAL_COMMAND\\\" $Q_FILE\" $Q_KEY"
echo "user ${SUDO_USER:-root}"
echo "port $(ssh_ports | head -n 1)"
[ ! -e "$mesh/peer" ] || echo "mesh $(peer_setting address)"
