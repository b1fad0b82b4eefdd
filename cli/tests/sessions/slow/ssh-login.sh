#!/usr/bin/env bash
# Advice on a missing SSH client, on its configuration and on a refused login.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

[ -x /usr/sbin/sshd ] || skip 'needs openssh-server'

on_servers
ready() { quorate providers test shop.yaml; }
mv bin/ssh machine
refused 'install an OpenSSH client' env PATH="$PWD/bin" quorate providers test shop.yaml

# OpenSSH logs in to an sshd at the end of a pipe. Only then does the stand-in get the connection.
cat >bin/ssh <<'END'
#!/bin/bash
PATH=/usr/bin:/bin
login=()
for word; do
  case $before in -E | -i | -l) login+=("$before" "$word") ;; esac
  before=$word
done
[ "$1" != -M ] || ssh -F "$HOME/config" "${login[@]}" server true || exit
exec "$HOME/machine" "$@"
END
chmod +x bin/ssh
[ "$UID" != 0 ] || mkdir -p /run/sshd
printf '%s\n' "HostKey $PWD/machines/shop_own_1/own" "AuthorizedKeysFile $PWD/key.pub" 'StrictModes no' \
  'UsePAM yes' 'AuthenticationMethods publickey' "AllowUsers $(id -un)" >sshd_config
echo "server $(<machines/shop_own_1/own.pub)" >known_hosts
printf '%s\n' "ProxyCommand /usr/sbin/sshd -i -f $PWD/sshd_config" "UserKnownHostsFile $PWD/known_hosts" \
  'BatchMode yes' 'IdentitiesOnly yes' >config
edit ' }, { address: 203.0.113.2' ", sshUser: $(id -un)"
again

echo 'Compresion yes' >>config
refused 'rejects your SSH configuration' ready
said compresion
edit Compresion Compression config
again

edit "sshUser: $(id -un)" 'sshUser: misspelled'
refused 'check the user and the key' ready
edit misspelled "$(id -un)"
again

ssh-keygen -q -p -N 'of the test' -f key
refused 'passphrase' ready
printf '#!/bin/sh\necho of the test\n' >bin/askpass
chmod +x bin/askpass
SSH_ASKPASS=askpass SSH_ASKPASS_REQUIRE=force ssh-agent sh -c 'ssh-add key && quorate providers test shop.yaml'
