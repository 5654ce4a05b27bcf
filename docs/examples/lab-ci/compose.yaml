services:
  lab:
    image: quoin:0.7.0-lab
    command: >-
      quoin-lab exec --external --for=3m --out=/out
      --listen=0.0.0.0 --advertise=lab --port=2379,2479,2579
    depends_on: [poller]
  poller:
    build: .
    command: /poller jobs
    restart: unless-stopped
    environment:
      ETCD_ENDPOINTS: http://lab:2379,http://lab:2479,http://lab:2579
