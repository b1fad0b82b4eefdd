#!/usr/bin/env bash
# Advice of `report` on missed objectives and missing prices.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

at_cloud "$(pool a 1 'roles: [control-plane, worker]')" 'kubernetes: { version: 1.35.2 }'
cp shop.yaml plain.yaml
echo '  resilience: { survive: node }' >>shop.yaml
refused 'Use --advice to find' quorate report shop.yaml
refused 'Use --section advice' "${last[@]}" --advice --write-advice better.yaml
refused 'all met' quorate report shop.yaml --advice --section advice
says 'Cluster shop meets' quorate report better.yaml

mv plain.yaml shop.yaml
edit t3.medium 'z9.large, capacity: { cpu: 4, memory: 8Gi }'
edit eu-central-1 xx-north-9
says 'No price is known' quorate report shop.yaml --section price
said 'machines.csv` with provider aws, region xx-north-9, machine_type z9.large'
item=$(tr -s ' \n' ' ' <<<"$message" | grep -oP 'prices.csv` with provider aws, region xx-north-9, item \K[^)]+')
mkdir own
printf '%s\n' provider,region,machine_type,price,per,spot_price,currency,date,source,evidence \
  aws,xx-north-9,z9.large,0.1,hour,,USD,2026,bill,read >own/machines.csv
printf '%s\n' provider,region,item,price,per,currency,notes,date,source,evidence \
  "aws,xx-north-9,$item,0.1,GB-month,USD,,2026,bill,read" >own/prices.csv
says 'A normal month costs' "${last[@]}" --data own
[[ $message != *'No price is known'* ]]

refused 'quote CHF' quorate report shop.yaml --data own --currency chf
printf '%s\n' base,quote,rate,date,source,evidence EUR,CHF,0.9,2026,bank,read >own/rates.csv
says CHF "${last[@]}"
