#!/usr/bin/env bash
# Advice on each class of errors with which a step of `apply` fails at a provider.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

# advises WORDS: `apply` gives this advice while it runs, and the user interrupts it.
advises() {
  start "fix: $1" quorate apply shop.yaml --yes --agent key.pub
  stop || [ $? = 130 ]
}

# rejects STATUS CODE: the cloud gives this response to requests for machines.
rejects() { fault "api-error, status: $1, code: $2, requests: { path: /RunInstances }"; }

count=0
grow() { count=$((count + 1)) && at_cloud "$(pool a "$count")"; }
continues() { says 'the cluster matches the manifest' apply; }

grow
fault 'api-error, status: 400, code: InvalidVpcID.NotFound, requests: { path: /CreateVpc }'
advises 'find out who or what deleted it'
end_faults

fault 'api-error, status: 400, code: InvalidGroup.Duplicate, requests: { path: /CreateSecurityGroup }'
advises 'rename or delete the resource that has this name'
end_faults

# The only case that waits for all attempts, and for the summary after them.
rejects 400 VcpuLimitExceeded
refused 'Then run the same command again' apply
message=${message#*Incomplete after}
said 'fix: ask the provider for a higher limit'
refused 'Cluster shop was never finished' quorate status shop.yaml
end_faults
continues

# The cause of each of these is at the provider, and the user removes it there.
while read -r -u 3 status code advice; do
  grow
  rejects "$status" "$code"
  advises "$advice"
  end_faults
  continues
done 3<<END
403 UnauthorizedOperation use credentials that allow this operation
400 InsufficientInstanceCapacity choose another machine type, zone or region, or wait
400 Unavailable check that the provider or machine is up
END

grow
rejects 400 Unsupported
advises 'correct the cause that the message names'
edit "count: $count" "count: $((count - 1))"
continues
end_faults
