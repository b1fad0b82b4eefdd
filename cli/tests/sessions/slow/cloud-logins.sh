#!/usr/bin/env bash
# Advice on logins at Google Cloud, and on an OpenStack with several regions and without DNS.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

ready() { quorate providers test shop.yaml; }
# behind_login_server TYPE: starts a simulated cloud, and exports its variables.
behind_login_server() {
  local variables address
  start Ctrl-C quorate sim serve --provider "$1"
  variables=$(sed -n 's/^  export //p' server.log)
  address=$(grep -oP '127\.0\.0\.1:\d+' <<<"$variables" | sort -u)
  rm server.log
  start listening python3 "${0%/*}/login-server.py" "$address"
  front=127.0.0.1:$(grep -oP 'listening \K\d+' server.log)
  rm server.log
  eval "export ${variables//$address/$front}"
}

behind_login_server gcp
unset GOOGLE_OAUTH_ACCESS_TOKEN
export CLOUDSDK_CONFIG=$PWD
login=application_default_credentials.json
manifest '{ name: p, type: gcp }' '{ name: a, count: 1, provider: p, region: europe-west3, machineType: e2-standard-2,
    image: projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64 }'
create_key() {
  echo "$1" >accepted
  openssl genpkey -algorithm rsa | jq -Rs --arg id "$1" \
    '{type: "service_account", client_email: "q@lab.test", private_key_id: $id, private_key: .}' >$login
}
create_key first
: >accepted
refused 'create a new key for the service account' ready
create_key second
again

gcloud() {
  echo "session-$RANDOM" | tee accepted \
    | jq -R '{type: "authorized_user", client_id: "c", client_secret: "hunter3", refresh_token: .}' >$login
}
gcloud auth application-default login
: >accepted
refused 'login` again' ready
advised 'gcloud auth'
again

jq -nc --arg url "http://$front/token" '{type: "external_account", token_url: $url, audience: "pool",
  subject_token_type: "jwt", credential_source: {executable: {}}}' >$login
refused "specify that file in \`credential_source" ready
echo token-of-the-workload | tee accepted >token
edit '"executable":{}' '"file":"token"' $login
again

behind_login_server openstack
unset OS_REGION_NAME
manifest '{ name: p, type: openstack }' \
  '{ name: a, count: 1, provider: p, region: Elsewhere, machineType: m1.small, image: debian-12 }'
refused 'set one of the regions RegionOne, RegionTwo in OS_REGION_NAME, or in all pools' ready
edit Elsewhere RegionOne
again
export OS_REGION_NAME=RegionOne
again

machine='count: 1, provider: p, region: RegionOne, machineType: m1.small, image: debian-12'
manifest '{ name: p, type: openstack }' \
  "{ name: a, $machine, roles: [control-plane, worker] }, { name: lb, $machine, roles: [load-balancer] }" \
  'kubernetes: { version: 1.35.2, cni: { name: bridge } }
  mesh: { cidr: 10.88.0.0/24 }
  loadBalancers: [{ name: front, pools: [lb], roles: [{ name: https, kind: ingress, port: 443, targetPort: 30443 }] }]
  dns: [{ provider: p, zone: example.com, hostname: shop, loadBalancer: front }]'
refused 'use a DNS provider of another type' ready
mkdir zones
edit 'providers: [' "providers: [{ name: names, type: builtin, endpoint: $PWD/zones }, "
edit 'provider: p, zone' 'provider: names, zone'
again
