#!/usr/bin/env bash
# Advice of `inventory` on a key that Ansible cannot read.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

on_servers
edit 'file: key' 'env: KEY'
KEY=$(<key)
export KEY
apply
says "load it with \`ssh-add" quorate inventory shop.yaml
# Nothing in the inventory keeps ssh from using the agent, which can sign with the key.
[[ $message != *private_key_file* && $message != *IdentitiesOnly* && $message != *IdentityAgent* ]]
ssh-agent sh -c 'printenv KEY | ssh-add - && ssh-add -T key.pub'
