#!/usr/bin/env bash
# Advice on missing root certificates, and on the login for a bucket.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

at_cloud "$(pool a 1)"
mkdir no-certificates
: >roots.pem
refused 'package ca-certificates' env SSL_CERT_FILE=roots.pem SSL_CERT_DIR=no-certificates quorate providers test shop.yaml
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout root.key -out roots.pem -subj /CN=root
again

on_servers
unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
mkdir .aws
cat >bin/aws <<'END'
#!/bin/sh
case $1 in
  login) printf '[default]\nlogin_session = ann\n' >"$HOME/.aws/config" ;;
  *) echo '{"Version": 1, "AccessKeyId": "a", "SecretAccessKey": "secret-of-the-test"}' ;;
esac
END
chmod +x bin/aws
refused 'log in with the AWS CLI' apply --state "$(bucket states)"
bin/aws login
again
rm .aws/config
refused 'add an access key to ~/.aws/credentials' "${last[@]}"
printf '%s\n' '[default]' 'aws_access_key_id = a' 'aws_secret_access_key = secret-of-the-test' >.aws/credentials
again
