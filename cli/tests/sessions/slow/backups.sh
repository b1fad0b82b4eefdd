#!/usr/bin/env bash
# Advice on CAs, backups and `recover`.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"
# shellcheck source=control-plane/cluster.sh
. "${0%/*}/control-plane/cluster.sh"

# The state learns of Kubernetes and its CAs.
rm -r .quorate/shop
quorate adopt shop.yaml --agent key.pub
start 'the plan has' quorate run shop.yaml --agent key.pub --listen 127.0.0.1:0
stop
new_ca
refused 'forget-ca' quorate kubeconfig shop.yaml --agent key.pub
advised 'quorate state forget-ca' DIR .quorate/shop
says client-certificate-data "${last[@]}"

age-keygen -o age.txt
cp shop.yaml without-backup.yaml
edit '1.35.2' "1.35.2, etcd: { backup: { to: '$(bucket none)', recipients: [$(age-keygen -y age.txt)] } }"
refused NoSuchBucket quorate etcd snapshot shop.yaml --agent key.pub
edit s3://none s3://backups
again

# Without --yes it stops at its question, when it has opened the backup and made a plan.
recover() { quorate recover --identity age.txt --agent key.pub "$@"; }
refused 'give it as a file' recover - <shop.yaml
refused 'quorate etcd restore' recover shop.yaml
rm machines/*/running
advised 'quorate etcd restore' shop.yaml 'shop.yaml --no-join --yes'
[ -e machines/shop_own_1/running ]
rm machines/shop_own_1/running
advised 'quorate destroy' shop.yaml 'shop.yaml --yes'
refused '--bucket s3://' recover without-backup.yaml
refused 'will be recreated from the snapshot' "${last[@]}" --bucket "$(bucket backups)"
refused 'will be recreated from the snapshot' recover shop.yaml
