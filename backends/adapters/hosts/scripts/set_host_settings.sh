# Applies the host settings of a node pool. After packages.sh, host_settings.sh and registries.sh, which describe
# Q_FILES, Q_PACKAGES, Q_MODULES and Q_SYSCTLS. Q_REGISTRIES: the number of registries. Q_SETTINGS: what probes
# report afterward.

check_prepared
lock
mkdir -p "$host_settings"
# Until the end the machine differs from every manifest, also from the previous one.
echo 'update unfinished' | write_file "$host_settings/applied"

# A file can add a package source, a package a module, and a module a sysctl.
set_pool_files "$Q_FILES"
install_pool_packages "$Q_PACKAGES"
set_pool_modules "$Q_MODULES"
set_pool_sysctls "$Q_SYSCTLS"
if [ "$Q_REGISTRIES" != 0 ] || [ -e "$working_config" ] || [ -s "$login_hosts" ]; then
    configure_registries
fi

printf %s "$Q_SETTINGS" | write_file "$host_settings/applied"
