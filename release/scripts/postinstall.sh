#!/bin/sh
# The service is neither enabled nor started: a member that comes up with default settings may be the wrong one.
set -e
if command -v systemd-sysusers >/dev/null 2>&1; then
	systemd-sysusers quoin.conf
elif ! getent passwd quoin >/dev/null 2>&1; then
	groupadd --system quoin
	useradd --system --gid quoin --home-dir /var/lib/quoin --no-create-home --shell /usr/sbin/nologin quoin
fi
# The service would make it at its start; `quoin --check-config` and `quoinutl snapshot restore` come before.
install -d -o quoin -g quoin -m 0700 /var/lib/quoin
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	# After an upgrade ($1 is "configure OLD" with dpkg, 2 or more with rpm) running services take the new programs.
	if [ -n "$2" ] || [ "$1" = 2 ]; then
		systemctl try-restart quoin.service 'quoin-proxy@*.service' quoin-backup.service || true
	fi
fi
