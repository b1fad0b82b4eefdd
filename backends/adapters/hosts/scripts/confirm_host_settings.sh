# Ends the trial of host settings: this script has come over a new connection, so they let Quorate in. After
# host_settings_rollback.sh. Q_OWNER; Q_DIGEST: identifies the settings. Q_LOGIN_FAILED: not empty if an earlier attempt
# to run this script has failed.

check_prepared
lock
if [ -e "$trial/healthy" ] && [ "$(cat "$trial/digest")" = "$Q_DIGEST" ]; then
    set_backup_timer
    write_file "$host_settings/applied" <"$trial/settings"
    end_trial confirmed
fi
roll_back failed
if [ -n "$Q_LOGIN_FAILED" ] && grep -qsx "$Q_DIGEST unconfirmed" "$trial_result"; then
    echo "$Q_DIGEST rejected Quorate could not log in over a new SSH connection" | write_file "$trial_result"
fi
fail_if_rejected
grep -qsx "$Q_DIGEST confirmed" "$trial_result" || echo "wants repetition"
