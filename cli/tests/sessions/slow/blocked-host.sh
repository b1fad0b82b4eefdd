#!/usr/bin/env bash
# Advice of `plan` and `apply` on a resource that is blocked.
# shellcheck source=../common.sh
. "${0%/*}/../common.sh"

on_servers
apply
touch machines/shop_own_2/locked
says 'fix: resolve each cause' plan
refused 'fix: do what the message says' apply
rm machines/shop_own_2/locked
says 'the cluster matches the manifest' apply
