#!/usr/bin/env bash
# Advice on the problems that are found before the first machine is created.
# shellcheck source=common.sh
. "${0%/*}/common.sh"

# Downloads go to the simulated cloud, which is no proxy, so they fail.
HTTPS_PROXY=http://$(<clouds)
export HTTPS_PROXY
ready() { quorate providers test shop.yaml; }
helm_runs() { printf '#!/bin/sh\n%s\n' "$1" >bin/helm && chmod +x bin/helm; }

# Both commands report all problems together.
at_cloud "$(pool a 3 'roles: [control-plane, worker]'), $(pool arm 1 'roles: [worker]' | sed s/t3/t4g/)" "failover: {}
  kubernetes: { version: 1.35.2, cni: { name: flannel }, metricsServer: {} }
  addons: [{ name: web, chart: { repository: 'https://charts.example.com', name: web, version: 1.0.0 } }]"
ssh-keygen -q -p -N 'of the test' -f key
helm_runs 'echo v3.2.0'
# The ELF header of an agent for x86-64.
{ printf '\177ELF\2\1\1\0\0\0\0\0\0\0\0\0\3\0\76\0' && head -c 44 /dev/zero; } >agent
for command in 'providers test' 'apply --yes'; do
  refused 'error: spec.ssh: key has a passphrase' eval "quorate $command shop.yaml --agent agent"
  [ "$(uname -m)" = aarch64 ] || said 'error: node pool arm:'
  [[ $message != *'node pool a:'* ]]
  said 'error: charts require Helm'
  said 'error: cannot download'
  said spec.kubernetes.cni.manifest
  said spec.kubernetes.metricsServer.manifest
  said 'not available for the architecture'
done
[[ $(cloud GET /_quorate/things) != *shop* ]]
quorate destroy shop.yaml --yes

# The key works through an agent, and the SSH configuration can name one that Quorate does not see.
edit t4g t3
edit 'failover: {}' 'mesh: { cidr: 10.88.0.0/24 }'
edit 'flannel }, metricsServer: {}' 'bridge }'
helm_runs 'case $* in version*) echo v3.19.0 ;; *=1.0.0*) echo "Error: no such version" >&2; exit 1 ;; esac'
refused "correct the chart's" ready
edit 1.0.0 1.0.1
refused 'add the key to an SSH agent' ready
printf '#!/bin/sh\necho of the test\n' >bin/askpass
chmod +x bin/askpass
SSH_ASKPASS=askpass SSH_ASKPASS_REQUIRE=force ssh-agent sh -c 'ssh-add key && quorate providers test shop.yaml'
mkdir .ssh
printf 'Host 3.*\n  IdentityAgent ~/vault.sock\n' >.ssh/config
says 'note: could not check the SSH login' ready
rm -r .ssh
at_cloud "$(pool a 2)"
edit 'file: key' 'env: KEY'
KEY=$(<key) refused 'a key without a passphrase' ready
ssh-keygen -q -p -P 'of the test' -N '' -f key
KEY=$(<key) ready
edit 'env: KEY' 'file: key'
chmod 644 key
refused 'other users can access it' ready
advised chmod
ssh-keygen -q -t ed25519 -N '' -f other
cp other.pub key.pub
refused 'is not the public key of' ready
advised ssh-keygen

fault 'api-error, status: 400, code: AccessDeniedException, requests: { path: /GetServiceQuota }'
says 'could not check the vCPU quota' quorate providers test shop.yaml --json
says 'note: provider aws: could not check the vCPU quota' apply

# A failed check stops a change of the manifest, but not a repair.
fault 'api-error, status: 400, code: InvalidRequest, requests: { path: /DescribeInstanceTypes }'
edit 'count: 2' 'count: 3'
refused 'error: provider aws' apply
edit 'count: 3' 'count: 2'
[[ $(cloud POST / 'Action=DescribeInstances&Version=2016-11-15&Filter.1.Name=tag:Name&Filter.1.Value.1=shop-a-1') =~ instanceId.(i-[0-9a-f]+) ]]
cloud POST / "Action=TerminateInstances&Version=2016-11-15&InstanceId.1=${BASH_REMATCH[1]}"
is_terminated() { [[ $(cloud GET /_quorate/things) != *shutting-down* ]]; }
eventually is_terminated
rm -r machines/shop_a_1
says 'warning: provider aws' apply

# Existing hosts are asked for their architecture.
[ "$(uname -m)" != aarch64 ] || exit 0
on_servers
echo '  failover: { endpoints: false }' >>shop.yaml
# shellcheck disable=SC2016 # The stand-in for ssh expands it.
echo '[[ $job != *"uname -m"* ]] || echo "$CPU"' >>bin/ssh
CPU=aarch64 refused 'error: node pool own:' quorate providers test shop.yaml --agent agent --state hosts
CPU=x86_64 "${last[@]}"
