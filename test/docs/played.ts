/**
 * Records where each shell command in the manual and in `--help` is tested: in `play.long.test.ts`,
 * in another test, or nowhere, with the reason.
 */

/**
 * The manual's commands, in an order that works on a local cluster of five orderers. `+` marks an
 * extra step that no page shows, and `~` marks a command that runs until Ctrl-C. A command may stay
 * here after the manual drops it, because later steps can depend on it.
 */
export const play = `
cairn submit -c mychannel 'hello'
cairn submit -c mychannel --id payment-17 'pay 5 to alice'
+ printf 'pay 5 to alice' > payment.json
cairn submit -c mychannel --id payment-17 - < payment.json
curl --data-binary '{"transactions":[{"id":"gift-1","text":"give 5"},{"key":"gifts","after":0,"text":"5"}]}' http://127.0.0.1:8080/v1/channels/mychannel/atomic-batches
+ printf '{"transactions":[{"id":"gift-2","text":"give 5"},{"key":"gifts","after":1,"text":"10"}]}' > transfer.json
cairn submit -c mychannel --atomic transfer.json
printf 'pay 1 to bob\\npay 2 to bob\\n' > payments.txt
cairn submit -c mychannel --lines payments.txt
cairn submit -c mychannel --lines payments.txt --dry-run
cairn submit -c mychannel --lines - --id-prefix may < payments.txt
+ printf 'item,note\\n17,"two\\nboxes"\\n' > payments.csv
cairn submit -c mychannel --lines payments.csv --records csv --header-rows 1
+ printf 'number,item\\n17,box\\n' > payments.csv
cairn submit -c mychannel --lines payments.csv --id-column number
cairn fetch -c mychannel newest
cairn fetch newest -c mychannel
cairn fetch -c mychannel 2
cairn fetch 42 -c mychannel --json
cairn fetch payment-17 -c mychannel
cairn fetch config -c mychannel --out config.block
cairn submit -c mychannel --key account-7 --after 0 '{"eventId":"deposit-1","amount":100}'
curl --data-binary '{"eventId":"payment-17","amount":-30}' 'http://127.0.0.1:8080/v1/channels/mychannel/keys/account-7?after=1'
curl 'http://127.0.0.1:8080/v1/channels/mychannel/keys/account-7?after=0'
curl 'http://127.0.0.1:8080/v1/channels/mychannel/keys/account-7?newest'
cairn history account-7 -c mychannel
cairn history account-7 -c mychannel --after 1
cairn history account-7 -c mychannel --since 30d
cairn history account-7 -c mychannel --reverse --limit 10
cairn history account-7 -c mychannel --newest --json
~ cairn follow -c mychannel
~ cairn follow -c mychannel --from 0
~ cairn follow -c mychannel --from 0 --json
~ cairn follow -c mychannel --since 1h
cairn follow -c mychannel --since 2026-12-22 --until 2026-12-23 --json
cairn follow -c mychannel --since 2026-12-22 --until 2026-12-23 --csv
cairn follow -c mychannel --from newest --count 1
+ cairn fetch 1 -c mychannel --json | sed 's/.*"hash":"\\([^"]*\\)".*/NUMBER=1 HASH=\\1/' > variables
~ cairn follow -c mychannel --after "$NUMBER:$HASH" --kind data
~ cairn follow -c mychannel --key-prefix account- --from oldest --json
cairn verify -c mychannel
+ cairn submit -c mychannel 'a receipt' --json > receipt.json
cairn verify --receipt receipt.json
curl --data-binary 'hello' -H 'Idempotency-Key: payment-20' http://127.0.0.1:8081/v1/channels/mychannel/transactions
curl --data-binary 'pay 5 to alice' -H 'Idempotency-Key: payment-17' http://127.0.0.1:8080/v1/channels/mychannel/transactions
curl http://127.0.0.1:8080/v1/channels/mychannel/blocks/newest
curl 'http://127.0.0.1:8080/v1/channels/mychannel/transactions/payment-17?payload'
curl 'http://127.0.0.1:8080/v1/channels/mychannel/blocks?since=2026-12-22T00:00:00Z&until=2026-12-23T00:00:00Z'
curl 'http://127.0.0.1:8080/v1/channels/mychannel/blocks?from=1'
~ curl -N http://127.0.0.1:8080/v1/channels/mychannel/events
~ curl -N 'http://127.0.0.1:8080/v1/channels/mychannel/transaction-events?keyPrefix=account-&from=oldest'
cairn status
cairn status -c mychannel
cairn status -c mychannel --json
~ cairn status --watch
cairn logs
~ cairn logs orderer1 --follow
cairn doctor
cairn doctor --json
cairn doctor --config /etc/cairn/orderers/orderer1.yaml
cairn config print
cairn config print orderer1
cairn config print --config /etc/cairn/orderer.yaml
+ mkdir channels
printf 'channel: payments\\n' > channels/payments.yaml
cairn channel create -f channels/payments.yaml
cairn orderer stop orderer5
cairn submit -c mychannel 'still here'
+ cairn orderer start orderer5
cairn orderer stop orderer3
cairn verify --data .cairn/data/orderer3
cairn orderer start orderer3
cairn orderer restart orderer3
cairn orderer kill orderer3
+ cairn orderer start orderer3
cairn orderer drain orderer3
cairn orderer drain orderer3 --json
cairn orderer undrain orderer3
cairn orderer backup orderer5 --download backups
cairn orderer backup orderer5 --to /mnt/backups
cairn orderer backup orderer5
+ cp -r .cairn/data/orderer5/backups/* copy
cairn verify --data PATH
+ cairn orderer stop orderer5
cairn orderer accept-log-loss .cairn/data/orderer5
cairn orderer accept-log-loss DATA_DIRECTORY
cairn orderer downgrade .cairn/data/orderer5 --to 0.9
cairn orderer downgrade .cairn/data/orderer5
cairn orderer restore PATH orderer5 --replace
+ rm -r .cairn/data/orderer5/*
cairn orderer restore PATH orderer5
cairn orderer restore PATH --to /var/lib/cairn/orderer5
cairn orderer restore /backup/orderer5 --to /var/lib/cairn/orderer5
+ cairn orderer start orderer5
~ cairn archive -c mychannel --to /archive
+ cairn submit -c mychannel --id close-q2 close
+ cairn submit -c mychannel --id close-q3 close
cairn archive -c mychannel --to /archive --once
cairn archive -c mychannel --to /mnt/backups/archive --once
cairn archive -c mychannel --to /archive --once --check
~ cairn archive --to /archive --serve 0.0.0.0:8000
cairn fetch 0 -c mychannel --out mychannel.genesis
cairn verify --archive /archive --genesis mychannel.genesis
cairn verify --archive /archive --genesis mychannel.genesis --complete
cairn follow --archive /archive --genesis mychannel.genesis --transactions
cairn archive -c mychannel --to mychannel-trail --once
cairn verify --archive mychannel-trail --genesis mychannel.genesis --complete
cairn follow --archive mychannel-trail --genesis mychannel.genesis --complete --transactions
cairn follow --archive mychannel-trail --genesis mychannel.genesis --complete --since id:close-q2 --until id:close-q3 --csv > q3.csv
cairn follow --archive /archive --genesis mychannel.genesis --since id:close-q2 --until id:close-q3 --csv
cairn orderer backup orderer1
cairn orderer stop orderer1
+ cp -r .cairn/data/orderer1/backups/* of-orderer1
cairn orderer restore PATH orderer1 --replace
cairn orderer start orderer1
cairn user add billing
cairn submit -c mychannel 'hello' --user billing
cairn user add auditor --read-only --channels mychannel
+ cairn user remove auditor
cairn user add auditor --read-only --channels mychannel,audit
cairn user list
cairn user remove billing
cairn user add shop --http --expires 90d --channels mychannel --read-channels audit
cairn user rotate shop --expires 90d --overlap 1h
cairn user remove shop
cairn user add web --http
cairn user rotate web --expires 90d
cairn explain NO_LEADER
cairn explain
cairn cheat
cairn submit --help
cairn version
cairn --version
`;

interface Elsewhere {
  /** The test that runs the command, or the reason why there is none. */
  readonly where: string;
  readonly commands: readonly RegExp[];
}

export const elsewhere: readonly Elsewhere[] = [
  { where: 'test/docs/play.long.test.ts', commands: [/traceparent/] },
  {
    where: 'test/docs/tutorial.long.test.ts',
    commands: [
      /^npm (init|pkg|install --save-dev) |^node (--test|main\.js)$|^cairn .* --dir \.cairn\b/,
    ],
  },
  {
    where: 'test/docs/audit-trail.long.test.ts',
    commands: [/^node app\.js |^cp .*examples\/audit-trail|^psql -f schema\.sql$|^wait \$!$/],
  },
  {
    where: 'test/docs/personal-data.long.test.ts',
    commands: [/payment-1[78]\.part|mychannel-2\.yaml/],
  },
  {
    where: 'test/docs/organizations.long.test.ts',
    commands: [
      /^cairn organization |\$ORG\b|ORG=|\btrade\b|initech|acme-billing/,
      /^(policies:|writers:|EOF)$|tls\/nats\.pem/,
    ],
  },
  {
    where: 'test/docs/import.long.test.ts',
    commands: [/ (cloudtrail\.json|(kube-audit|auditd)\.log|(pgaudit|event-viewer)\.csv)/],
  },
  { where: 'test/support/operator-mode.ts', commands: [/\bnsc add user /] },
  { where: 'test/docs/readme.test.ts', commands: [/^export PATH=/] },
  {
    where: 'test/docs/recipes.long.test.ts',
    commands: [
      /\bage\b|base64 -d|payment\.age|jq -r|> payment\.json/,
      /^cairn writer |--author |mallory/,
      /(prove|proof|--author) .*payment-17|payment-17\.tlog/,
    ],
  },
  {
    where: 'test/deploy/machines.long.test.ts',
    commands: [
      /^cairn deploy\b|--machines? |--offline-dir|^cairn orderer (replace|restore backups)/,
      /systemctl|https\.pem|^prometheus |^cairn user add shop --http$/,
      /^cairn orderer --config \/etc|^CAIRN_(CONFIG|LOG_LEVEL)=/,
    ],
  },
  {
    where: 'test/cli/administration.long.test.ts',
    commands: [/^cairn (admin|channel|member|orderer (add|remove|rotate-key)) /],
  },
  {
    where: 'test/cli/up-and-down.long.test.ts',
    commands: [/^cairn (init|up|down)\b/, /^cairn orderer --config \.cairn/],
  },
  {
    where: 'test/cli/returning-members.long.test.ts',
    commands: [/^cairn fetch --abandoned /, /^cairn recover orderer1 .*--force/],
  },
  {
    where: 'test/cli/maintenance.long.test.ts',
    commands: [/^cairn recover /, /^cairn orderer restore PATH orderer4/],
  },
  {
    where: 'test/cli/lost-disks.long.test.ts',
    commands: [/^cairn .*--state/, /^cairn orderer restore PATH orderer3$/],
  },
  { where: 'test/cli/local-cluster.long.test.ts', commands: [/^cairn bench /, /^nats /] },
  { where: 'test/cli/oidc.long.test.ts', commands: [/client_credentials/] },
  { where: 'test/cli/proofs.long.test.ts', commands: [/languages\/proof|--policy/] },
  { where: 'test/cli/languages.long.test.ts', commands: [/languages\/(cairn|submit)/] },
  { where: 'test/cluster/killed-consumers.long.test.ts', commands: [/languages\/follow/] },
  { where: 'test/cluster/ordered-import.long.test.ts', commands: [/ ordered-import\.long$/] },
  { where: 'test/cluster/bit-flips.long.test.ts', commands: [/^CAIRN_CAMPAIGN=full /] },
  {
    where: 'packages/integrations/witness/test/witness.long.test.ts',
    commands: [/^cairn witness |--witness/],
  },
  { where: 'test/cluster/gateway.long.test.ts', commands: [/\bcairn gateway/] },
  {
    where: 'packages/integrations/fabric/test/command.long.test.ts',
    commands: [/\bcairn fabric|trial\.yaml|front1/],
  },
  {
    where: 'packages/integrations/postgres/test/page.long.test.ts',
    commands: [/^cairn postgres |--postgres |^createdb /],
  },
  {
    where: 'test/deploy/api-server.long.test.ts',
    commands: [/^(\{ )?set -- |^while \[ \$# |^number=\$1|"kind": "Eviction"|^done$/],
  },
  {
    where: 'test/deploy/packages.long.test.ts',
    commands: [/^npm install (--global )?(@cairn|\.\/cairn-(cli|client)-)/],
  },
  { where: 'test/scripts.long.test.ts', commands: [/^npm (ci|run|start|test)\b/] },
  {
    where: 'test/deploy/image.long.test.ts',
    commands: [
      /^cairn\(\)|reload_nats|(start|stop)_orderer|run_on_volume|^\(umask 077; |^volume=/,
      /channels\/payments\.yaml|^cairn orderer backup orderer3 --download backups$/,
      /^docker\(\) |^\)$|'compose run --rm'|cairn-run-/,
      /^docker compose|^cd deploy\/compose|^cairn user add archiver /,
    ],
  },
  { where: 'a Kubernetes cluster', commands: [/^kubectl|deploy\/kubernetes/m] },
  { where: 'the npm registry', commands: [/npm publish/] },
];
