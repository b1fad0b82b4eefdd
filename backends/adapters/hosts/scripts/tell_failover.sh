# Gives a witness other settings at once. The mark stays as it is, so the next
# plan installs the agent in the usual way. Q_OWNER; Q_SETTINGS; Q_PORT: where it listens.

check_prepared
lock
# An agent without the webhook is of a release that marks avoided pods as not ready.
if [ -z "$(ss -Hltn "src 127.0.0.1:$Q_PORT")" ]; then
    echo "wants installation"
    exit 0
fi
printf '%s\n' "$Q_SETTINGS" | write_file "$var/failover.json"
