#!/usr/bin/env bash
# Advice on a bucket that is reached without encryption.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

# The session's object store, under a form of its address that does not count as local.
host='[::ffff:127.0.0.1]'
port=$(grep -oP ':\K\d+' buckets)
on_servers
export AWS_ENDPOINT_URL_S3=http://$host:$port
says "fix: use \`https://" apply --state s3://states/shop

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt -subj /CN=store \
  -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE
start listening python3 "${0%/*}/tls-proxy.py" "$port"
export SSL_CERT_FILE=$PWD/tls.crt
AWS_ENDPOINT_URL_S3=https://127.0.0.1:$(grep -oP 'listening \K\d+' server.log)
says 'nothing to do' "${last[@]}"
[[ $message != *'not encrypted'* ]]
