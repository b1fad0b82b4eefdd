# shellcheck shell=bash
# Makes the cloud image like those of vendors, and a signed mirror of the distribution for it. Sourced.
#
# The image has what others run on such a machine: AppArmor with a profile for wg, systemd-resolved, an active ufw, a
# guest agent that replaces host keys, and unattended upgrades. It lacks what Quorate has to install.

# What the mirror has, with all that these depend on.
readonly MIRRORED=(wireguard-tools conntrack socat ethtool containerd curl haproxy)

# new_key FOLDER [GPG_OPTION]...: a key that signs repositories, for a year.
new_key() {
  mkdir -m 700 "$1"
  gpg --homedir "$1" --batch --quiet --passphrase '' "${@:2}" --quick-generate-key lab rsa2048 sign 1y
  gpgconf --homedir "$1" --kill gpg-agent
}

# sign_repository FOLDER KEY_FOLDER [GPG_OPTION]...: a flat repository of the packages in a folder, with its key.
sign_repository() (
  cd "$1" || exit
  apt-ftparchive packages . >Packages
  apt-ftparchive -o APT::FTPArchive::Release::Origin=lab release . >../Release.new
  mv ../Release.new Release
  gpg --homedir "$2" --batch --yes "${@:3}" --clearsign --output InRelease Release
  gpg --homedir "$2" --armor --export >Release.key
  gpgconf --homedir "$2" --kill gpg-agent
)

# package NAME VERSION TREE FOLDER: packs a tree of files. Without compression, because the machines are emulated.
package() {
  mkdir -p "$3/DEBIAN"
  printf 'Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: lab\nDescription: of the lab\n' \
    "$1" "$2" "$(dpkg --print-architecture)" >"$3/DEBIAN/control"
  dpkg-deb --root-owner-group -Znone --build "$3" "$4/$1_$2.deb" >/dev/null
}

# distribution_mirror ROOT FOLDER: the image's only source of packages. It has one upgrade, which holds apt's lock
# until 15 s after the first login.
distribution_mirror() {
  local root=$1 served=$2/www/debian slow=$2/slow
  mkdir -p "$served"
  chroot "$root" sh -c "apt-get clean && apt-get update &&
    apt-get install --yes --download-only --no-install-recommends ${MIRRORED[*]}"
  for file in "$root"/var/cache/apt/archives/*.deb; do
    name=${file##*/}
    mv "$file" "$served/${name//%/_}"
  done
  package slow-upgrade 1 "$slow" "$root/tmp"
  chroot "$root" dpkg --install /tmp/slow-upgrade_1.deb
  printf '#!/bin/sh\nuntil [ -e /var/lib/quorate/lock ]; do sleep 1; done\nsleep 15\n' >"$slow/DEBIAN/postinst"
  chmod 755 "$slow/DEBIAN/postinst"
  package slow-upgrade 2 "$slow" "$served"
  new_key "$2/key"
  sign_repository "$served" "$2/key"
  cp "$served/Release.key" "$root/etc/apt/trusted.gpg.d/lab.asc"
  echo 'deb http://mirror.lab.test:8080/debian ./' >"$root/etc/apt/sources.list"
  echo 'Unattended-Upgrade::Origins-Pattern { "origin=lab"; };' >"$root/etc/apt/apt.conf.d/60lab"
}

# as_of_a_vendor ROOT FOLDER: the folder gets what belongs to the image: mirror, key, and the registry's certificate.
as_of_a_vendor() {
  local root=$1 beside=$2
  distribution_mirror "$root" "$beside"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=registry.lab.test \
    -addext subjectAltName=DNS:registry.lab.test -keyout "$beside/registry.key" -out "$beside/registry.crt"
  cp "$beside/registry.crt" "$root/usr/local/share/ca-certificates/"
  chroot "$root" update-ca-certificates
  cp -r ci/lab/images/files/vendor/. "$root/"
  chroot "$root" systemctl --quiet enable guest-agent first-upgrade systemd-resolved ufw
  chroot "$root" ufw allow 22/tcp
  sed -i 's/^ENABLED=.*/ENABLED=yes/' "$root/etc/ufw/ufw.conf"
}
