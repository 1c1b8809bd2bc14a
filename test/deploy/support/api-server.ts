/**
 * A real Kubernetes control plane on loopback: etcd, kube-apiserver, the scheduler, and the
 * controllers for StatefulSets, disruption budgets, taints and claims. There are no kubelets, so tests
 * set the status of pods.
 */
import { execFile } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { makeAuthority } from '../../support/authority.ts';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { findFreePorts } from '../../support/ports.ts';
import { kubernetesBin } from '../../support/programs.ts';
import { until } from '../../support/until.ts';

export const missingPrograms = [
  ...['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl'],
].filter((name) => !existsSync(join(kubernetesBin, name)));

export interface ControlPlane {
  /** Runs a shell script in which `kubectl` uses this control plane. Returns all output. */
  run(script: string, timeoutMs?: number): Promise<string>;
  stop(): Promise<void>;
}

export async function startControlPlane(directory: string): Promise<ControlPlane> {
  const { nats: port } = await findFreePorts();
  const server = `https://127.0.0.1:${port}`;
  const etcd = `http://127.0.0.1:${port + 1}`;
  const peers = `http://127.0.0.1:${port + 2}`;
  const file = (name: string, content: string | Buffer): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const authority = makeAuthority(directory);
  const { certFile, keyFile } = authority.certify('apiserver', 'IP:127.0.0.1');
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const accountKey = file('accounts.key', privateKey.export({ type: 'sec1', format: 'pem' }));
  const token = randomUUID();
  const kubeconfig = file(
    'kubeconfig',
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': authority.caFile } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    }),
  );
  // Nothing is inherited, so that no program can find the credentials of a real cluster.
  const env = {
    PATH: `${kubernetesBin}${delimiter}/usr/bin${delimiter}/bin`,
    HOME: directory,
    KUBECONFIG: kubeconfig,
  };
  const run = async (script: string, timeout = 60_000): Promise<string> => {
    const done = await promisify(execFile)('/bin/sh', ['-ec', script], { env, timeout });
    return done.stdout + done.stderr;
  };
  const started: GuardedProcess[] = [];
  const start = async (name: string, flags: Readonly<Record<string, string | number>>) => {
    const parameters = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const outputFile = join(directory, `${name}.log`);
    const command = join(kubernetesBin, name);
    started.push(await startGuarded({ command, parameters, outputFile, environment: env }));
  };
  const stop = async (): Promise<void> => {
    await Promise.all(started.map((each) => each.kill()));
  };

  await start('etcd', {
    'data-dir': join(directory, 'etcd'),
    'unsafe-no-fsync': 'true',
    'listen-client-urls': etcd,
    'advertise-client-urls': etcd,
    'listen-peer-urls': peers,
    'initial-advertise-peer-urls': peers,
    'initial-cluster': `default=${peers}`,
  });
  await start('kube-apiserver', {
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'secure-port': port,
    'etcd-servers': etcd,
    'endpoint-reconciler-type': 'none',
    'tls-cert-file': certFile,
    'tls-private-key-file': keyFile,
    'token-auth-file': file('tokens.csv', `${token},test,test,system:masters\n`),
    'anonymous-auth': 'false',
    'service-cluster-ip-range': '10.96.0.0/24',
    'service-account-issuer': server,
    'service-account-key-file': accountKey,
    'service-account-signing-key-file': accountKey,
  });
  const isReady = () => run('kubectl get --raw /readyz').catch(() => null);
  await until('kube-apiserver is ready', isReady, 90_000).catch(async (cause: unknown) => {
    await stop();
    const log = readFileSync(join(directory, 'kube-apiserver.log'), 'utf8');
    throw new Error(`kube-apiserver did not start:\n${log.slice(-2000)}`, { cause });
  });
  await start('kube-controller-manager', {
    kubeconfig,
    'secure-port': 0,
    'leader-elect': 'false',
    controllers: [
      ...['statefulset', 'disruption', 'serviceaccount', 'job', 'podgc'],
      ...['taint-eviction-controller', 'persistentvolume-binder', 'pvc-protection'],
    ].join(),
  });
  await start('kube-scheduler', { kubeconfig, 'secure-port': 0, 'leader-elect': 'false' });
  return { run, stop };
}
