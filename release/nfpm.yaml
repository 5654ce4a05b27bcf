# The .deb and .rpm packages, read by tools/release. ${STAGE} holds what was built, ${TOP} is the source tree.
name: quoin
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: semver
release: "1"
section: database
priority: optional
maintainer: The quoin authors <maintainers@quoin.invalid>
vendor: quoin
license: Apache-2.0
description: |-
  Strongly consistent key-value store compatible with etcd v3
  An independent implementation of etcd in Go. Its gRPC API, flags, ETCD_*
  variables, data directory, peer protocol and command line are compatible
  with etcd 3.7. The binaries are statically linked.
umask: 0o022
contents:
  - {src: "${STAGE}/bin/quoin", dst: /usr/bin/quoin, expand: true, file_info: {mode: 0755}}
  - {src: "${STAGE}/bin/quoinctl", dst: /usr/bin/quoinctl, expand: true, file_info: {mode: 0755}}
  - {src: "${STAGE}/bin/quoinutl", dst: /usr/bin/quoinutl, expand: true, file_info: {mode: 0755}}
  - {src: "${STAGE}/bin/quoin-proxy", dst: /usr/bin/quoin-proxy, expand: true, file_info: {mode: 0755}}
  - {src: "${STAGE}/bin/quoin-backup", dst: /usr/bin/quoin-backup, expand: true, file_info: {mode: 0755}}
  # Add this directory to PATH to use etcd's names. In /usr/bin they would conflict with the etcd packages.
  - {src: ../../../bin/quoin, dst: /usr/lib/quoin/bin/etcd, type: symlink}
  - {src: ../../../bin/quoinctl, dst: /usr/lib/quoin/bin/etcdctl, type: symlink}
  - {src: ../../../bin/quoinutl, dst: /usr/lib/quoin/bin/etcdutl, type: symlink}
  - {src: "${TOP}/release/quoin.service", dst: /usr/lib/systemd/system/quoin.service, expand: true}
  - {src: "${TOP}/release/quoin-proxy@.service", dst: "/usr/lib/systemd/system/quoin-proxy@.service", expand: true}
  - {src: "${TOP}/release/quoin-backup.service", dst: "/usr/lib/systemd/system/quoin-backup.service", expand: true}
  - {src: "${TOP}/release/sysusers.conf", dst: /usr/lib/sysusers.d/quoin.conf, expand: true}
  - {src: "${TOP}/release/quoin.env", dst: /etc/default/quoin, type: config|noreplace, expand: true}
  # It holds credentials. systemd reads it as root.
  - {src: "${TOP}/release/quoin-backup.env", dst: /etc/default/quoin-backup, type: config|noreplace, expand: true, file_info: {mode: 0600}}
  - {src: "${STAGE}/completions/bash/quoin", dst: /usr/share/bash-completion/completions/quoin, expand: true}
  - {src: "${STAGE}/completions/zsh/_quoin", dst: /usr/share/zsh/site-functions/_quoin, expand: true}
  - {src: "${STAGE}/completions/fish/quoin.fish", dst: /usr/share/fish/vendor_completions.d/quoin.fish, expand: true}
  - {src: "${STAGE}/completions/bash/quoinctl", dst: /usr/share/bash-completion/completions/quoinctl, expand: true}
  - {src: "${STAGE}/completions/zsh/_quoinctl", dst: /usr/share/zsh/site-functions/_quoinctl, expand: true}
  - {src: "${STAGE}/completions/fish/quoinctl.fish", dst: /usr/share/fish/vendor_completions.d/quoinctl.fish, expand: true}
  - {src: "${STAGE}/completions/bash/quoinutl", dst: /usr/share/bash-completion/completions/quoinutl, expand: true}
  - {src: "${STAGE}/completions/zsh/_quoinutl", dst: /usr/share/zsh/site-functions/_quoinutl, expand: true}
  - {src: "${STAGE}/completions/fish/quoinutl.fish", dst: /usr/share/fish/vendor_completions.d/quoinutl.fish, expand: true}
  - {src: "${STAGE}/completions/bash/quoin-proxy", dst: /usr/share/bash-completion/completions/quoin-proxy, expand: true}
  - {src: "${STAGE}/completions/zsh/_quoin-proxy", dst: /usr/share/zsh/site-functions/_quoin-proxy, expand: true}
  - {src: "${STAGE}/completions/fish/quoin-proxy.fish", dst: /usr/share/fish/vendor_completions.d/quoin-proxy.fish, expand: true}
  - {src: "${STAGE}/completions/bash/quoin-backup", dst: /usr/share/bash-completion/completions/quoin-backup, expand: true}
  - {src: "${STAGE}/completions/zsh/_quoin-backup", dst: /usr/share/zsh/site-functions/_quoin-backup, expand: true}
  - {src: "${STAGE}/completions/fish/quoin-backup.fish", dst: /usr/share/fish/vendor_completions.d/quoin-backup.fish, expand: true}
  - {src: "${STAGE}/man/man8/quoin.8", dst: /usr/share/man/man8/quoin.8, expand: true}
  - {src: "${STAGE}/man/man8/quoin-proxy.8", dst: /usr/share/man/man8/quoin-proxy.8, expand: true}
  - {src: "${STAGE}/man/man8/quoin-backup.8", dst: /usr/share/man/man8/quoin-backup.8, expand: true}
  - {src: "${STAGE}/man/man1/quoinctl.1", dst: /usr/share/man/man1/quoinctl.1, expand: true}
  - {src: "${STAGE}/man/man1/quoinutl.1", dst: /usr/share/man/man1/quoinutl.1, expand: true}
  - {src: "${TOP}/release/monitoring/alerts.yaml", dst: /usr/share/quoin/monitoring/alerts.yaml, expand: true}
  - {src: "${TOP}/release/monitoring/dashboard.json", dst: /usr/share/quoin/monitoring/dashboard.json, expand: true}
  - {src: "${TOP}/release/monitoring/proxy-dashboard.json", dst: /usr/share/quoin/monitoring/proxy-dashboard.json, expand: true}
  - {src: "${TOP}/release/monitoring/backup-dashboard.json", dst: /usr/share/quoin/monitoring/backup-dashboard.json, expand: true}
  - {src: "${TOP}/release/kubernetes/*.yaml", dst: /usr/share/quoin/kubernetes, expand: true}
  - {src: "${STAGE}/doc/*", dst: /usr/share/doc/quoin, expand: true}
  - {src: "${TOP}/LICENSE", dst: /usr/share/doc/quoin/copyright, expand: true}
  - {src: "${TOP}/release/THIRD_PARTY_NOTICES.txt", dst: /usr/share/doc/quoin/THIRD_PARTY_NOTICES.txt, expand: true}
scripts:
  postinstall: release/scripts/postinstall.sh
  preremove: release/scripts/preremove.sh
  postremove: release/scripts/postremove.sh
rpm:
  group: System Environment/Daemons
  buildhost: quoin.dev
  compression: gzip:6
