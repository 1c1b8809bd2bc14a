name: orderer1
directory: ../data/orderer1
prefix: cairn
keys:
  loginSeedFile: ../keys/orderer1.nk
  signingSeedFile: ../keys/orderer1.signing.nk
nats:
  servers:
    - nats://127.0.0.1:4222
  tls:
    caFile: ca.pem
hosts:
  - ledger.example.com
  - "*.example.org"
http:
  host: 0.0.0.0
  port: 8081
  usersFile: ../http-users.json
operations:
  host: 127.0.0.1
  port: 9101
channels:
  - name: mychannel
    genesis: ../channels/mychannel.genesis
limits:
  queueTransactionsMax: 20000
  queueBytesMax: 67108864
  blocksInFlightMax: 3
  bytesInFlightMax: 4194304
  deliverStreamsMax: 1000
  diskReserveBytes: 67108864
log:
  level: info
  file: "-"
  fileBytesMax: 100000000
