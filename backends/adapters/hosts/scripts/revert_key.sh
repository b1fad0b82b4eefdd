# The dead man's switch of a key rotation: restores the old key unless the new one was confirmed.
# $want: the new key of this rotation.

[ -s "$mesh/key.new" ] || exit 0
lock
[ -s "$mesh/key.new" ] && [ "$(public_key "$mesh/key.new")" = "${want:?}" ] || exit 0
use_key "$mesh/key"
rm -f "$mesh/key.new"
set_links "$mesh/links"
