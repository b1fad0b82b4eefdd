# The last part of preparing a machine. Q_PRINT: fingerprint of the spec.

if [ -d /etc/sysctl.d ]; then
    sed 's/ /=/' "$var/sysctls" | write_file "$sysctls"
    chmod 0644 "$sysctls"
fi
# Last, because the mark means that all of the above is done.
echo "$Q_PRINT" | write_file "$var/host"
