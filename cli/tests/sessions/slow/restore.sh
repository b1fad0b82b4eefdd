#!/usr/bin/env bash
# Advice of `etcd restore`.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"
# shellcheck source=control-plane/cluster.sh
. "${0%/*}/control-plane/cluster.sh"

restore() { quorate etcd restore shop.yaml --agent key.pub --no-join --yes "$@"; }
restored() { says 'serves the API again' "$@"; }
lose_quorum() { rm -f machines/*/running; }
snapshot=$(quorate etcd snapshot shop.yaml --agent key.pub --to saved)

refused 'add --despite-quorum --snapshot FILE' restore
restored restore --despite-quorum --snapshot "$snapshot"
cmp "$snapshot" machines/shop_own_1/uploaded

lose_quorum
refused '--survivor in place of --first-node' restore --first-node shop/own/2
restored restore --survivor shop/own/2

lose_quorum
refused '--survivor shop/own/1` in place of' quorate etcd restore shop.yaml --agent key.pub --snapshot "$snapshot"
says 'everything up to revision 9' restore --survivor shop/own/1

lose_quorum
touch machines/shop_own_1/damages
refused 'run the command again' restore --snapshot "$snapshot"
rm machines/shop_own_1/damages
restored "${last[@]}"

lose_quorum
touch machines/shop_own_1/damages
refused 'run the command again' restore --snapshot "$snapshot"
refused "delete .quorate/shop/restore.json" restore --survivor shop/own/2
rm .quorate/shop/restore.json
restored "${last[@]}"

lose_quorum
refused 'run the command again' restore --snapshot "$snapshot"
rm machines/shop_own_1/damages
refused 'without --snapshot, --survivor and --first-node' restore --first-node shop/own/2
restored restore

lose_quorum
refused /etc/kubernetes/quorate/encryption.yaml restore --encryption-keys key.pub
cat >encryption.yaml <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox:
      keys:
      - name: key1
        secret: $(head -c 32 /dev/zero | base64)
END
restored restore --encryption-keys encryption.yaml

lose_quorum
rm -r .quorate/shop
refused 'quorate adopt' restore
advised 'quorate adopt' MANIFEST 'shop.yaml --agent key.pub'
touch machines/shop_own_2/locked
refused 'confirm it with: --lost-node shop/own/2' restore
restored restore --lost-node shop/own/2
