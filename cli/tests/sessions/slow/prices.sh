#!/usr/bin/env bash
# Advice on prices that neither the tables nor the vendor have.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

mkdir own served
prices() { quorate report shop.yaml --section price --data own; }
echo '{"pricing": {}}' >served/pricing
start Serving python3 -u -m http.server --bind 127.0.0.1 --directory served 0
url=http://127.0.0.1:$(grep -oP 'port \K\d+' server.log)
machine='image: i, count: 1, capacity: { cpu: 4, memory: 8Gi }, machineType: z9, provider: p'
manifest "{ name: p, type: hetzner, endpoint: '$url', credentials: { env: TOKEN } }" \
  "{ name: a, region: fsn1, $machine, roles: [control-plane, worker] }" 'kubernetes: { version: 1.35.2 }'
says 'No price is known' prices
TOKEN=of-the-test refused 'price tables by hand' quorate data refresh shop.yaml --data own --yes
printf '%s\n' provider,region,machine_type,price,per,spot_price,currency,date,source,evidence \
  {hetzner\,fsn1,openstack\,north}',z9,0.1,hour,,USD,2026,bill,read' >own/machines.csv
says 'A normal month costs' prices
[[ $message != *'Not in these totals'* ]]

manifest '{ name: p, type: openstack, credentials: { env: TOKEN } },
    { name: names, type: oci, credentials: { env: TOKEN } }' \
  "{ name: a, region: north, $machine, roles: [control-plane, worker] },
    { name: lb, region: north, $machine, roles: [load-balancer] }" 'kubernetes: { version: 1.35.2 }'
cat >>shop.yaml <<END
  loadBalancers: [{ name: front, pools: [lb], roles: [{ name: https, kind: ingress, port: 443, targetPort: 30443 }] }]
  dns: [{ provider: names, zone: example.com, hostname: shop, loadBalancer: front }]
  workloads:
    - { name: web, replicas: 1, requests: { cpu: 1, memory: 1Gi }, traffic: { through: front/https, rate: 10/s, response: 10Ki } }
END
says 'egress.csv` with provider openstack, from north, to internet' prices
said 'prices.csv` with provider openstack, item address'
said 'prices.csv` with provider oci, item zone'
printf '%s\n' provider,from,to,to_region,tier_from,tier_to,tiers_per,price,currency,per,notes,date,source,evidence \
  openstack,north,internet,,0,,account,0.5,USD,GB,,2026,bill,read >own/egress.csv
printf '%s\n' provider,region,item,price,per,currency,notes,date,source,evidence \
  {'openstack,,address','oci,,zone'},1,month,USD,,2026,bill,read >own/prices.csv
says 'A normal month costs' prices
[[ $message != *'Not in these totals'* ]]
