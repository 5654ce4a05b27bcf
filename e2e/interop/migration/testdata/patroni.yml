scope: migration
name: ${name}
restapi: {listen: "${api}", connect_address: "${api}"}
etcd3: {hosts: "${etcd}", username: patroni, password: secret, use_proxies: true}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: ${ttl}, loop_wait: 2, retry_timeout: 9}
  initdb: [no-sync, {auth: trust}]
postgresql:
  listen: "${postgres}"
  connect_address: "${postgres}"
  bin_dir: ${bin}
  data_dir: ${dir}/data
  pgpass: ${dir}/pgpass
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: "${dir}", shared_buffers: 16MB}
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator, password: secret}
