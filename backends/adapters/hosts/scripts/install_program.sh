# Installs the package Q_PROGRAM, unless the machine has a program of that name. After packages.sh; Q_OWNER.

check_prepared
if ! has "$Q_PROGRAM"; then
    lock
    install_packages "$Q_PROGRAM"
fi
