#!/usr/bin/env bash
# Advice on listing the objects of a cluster through a proxy.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

mkdir -p served/api/v1
echo '{"apiVersion": "v1", "kind": "List", "metadata": {}, "items": [
  {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}}]}' >served/api/v1/nodes
echo '{"apiVersion": "v1", "kind": "List", "metadata": {}, "items": [
  {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "x"}, "spec": {"nodeName": "a"}}]}' >served/api/v1/pods
start Serving python3 -u -m http.server --bind 127.0.0.1 --directory served 0
url=http://127.0.0.1:$(grep -oP 'port \K\d+' server.log)
echo "{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c}}],
  clusters: [{name: c, cluster: {server: '$url', proxy-url: '$url'}}]}" >kubeconfig
export HTTPS_PROXY=$url https_proxy=$url

refused "through the proxy $url" quorate report --kubeconfig kubeconfig
jq -s '.[0] + {items: map(.items[])}' served/api/v1/{nodes,pods} >dump.json
says '1 node' quorate report dump.json

refused "through the proxy $url" quorate report --kubeconfig kubeconfig
unset HTTPS_PROXY https_proxy
edit ", proxy-url: '$url'" '' kubeconfig
says '1 node' "${last[@]}"
