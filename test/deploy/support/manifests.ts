/**
 * Reads Kubernetes manifests, and validates them against the Kubernetes and Prometheus operator
 * schemas.
 *
 * These schemas ignore unknown fields, as the API server does, so a typo would go unnoticed. Field
 * accesses are therefore recorded during validation, and any field that was never read is reported.
 */
import * as monitoring from '@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1';
import * as apps from 'kubernetes-models/apps/v1';
import * as batch from 'kubernetes-models/batch/v1';
import * as networking from 'kubernetes-models/networking.k8s.io/v1';
import * as policy from 'kubernetes-models/policy/v1';
import * as core from 'kubernetes-models/v1';
import { parseAllDocuments } from 'yaml';

export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
  };
  // biome-ignore lint/suspicious/noExplicitAny: what is in it is what is being tested
  readonly [field: string]: any;
}

export function manifestsIn(yaml: string): Manifest[] {
  return parseAllDocuments(yaml, { merge: true })
    .map((document) => document.toJS() as Manifest | null)
    .filter((manifest) => manifest !== null);
}

/** Returns the manifest's pod template, if it has one. */
export function podOf({ spec }: Manifest): Manifest['spec'] {
  return (spec?.jobTemplate?.spec ?? spec)?.template?.spec;
}

interface ModelClass {
  readonly prototype: { validate(this: unknown): void };
}

const groups: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  v1: core,
  'apps/v1': apps,
  'batch/v1': batch,
  'policy/v1': policy,
  'networking.k8s.io/v1': networking,
  'monitoring.coreos.com/v1': monitoring,
};

/** Returns one line for each error in the manifest. */
export function faultsOf(manifest: Manifest): string[] {
  const { apiVersion, kind, metadata } = manifest;
  const checked = withPlainBase64(manifest);
  const model = groups[apiVersion]?.[kind] as ModelClass | undefined;
  const place = `${kind}/${metadata.name}`;
  if (model === undefined) return [`${place}: there is no ${kind} in ${apiVersion}`];
  const requested = new Set<string>();
  try {
    // Avoid creating an instance, because its constructor would read every field.
    model.prototype.validate.call(watched(checked, '', requested));
  } catch (error) {
    return [`${place}: ${(error as Error).message}`];
  }
  return pathsOf(checked, '')
    .filter((path) => !requested.has(path))
    .map((path) => `${place}: ${path} is not known`);
}

/** Kustomize wraps long base64 lines, which the API server accepts but the schema does not. */
function withPlainBase64(manifest: Manifest): Manifest {
  const plain = (data: Record<string, string>) =>
    Object.fromEntries(Object.entries(data).map(([key, text]) => [key, text.replace(/\s/g, '')]));
  const { kind, data, binaryData } = manifest;
  return {
    ...manifest,
    ...(kind === 'Secret' && { data: plain(data) }),
    ...(binaryData !== undefined && { binaryData: plain(binaryData) }),
  };
}

/** Returns a proxy that records each field that is read in `requested`. */
function watched(value: unknown, path: string, requested: Set<string>): unknown {
  if (typeof value !== 'object' || value === null) return value;
  return new Proxy(value, {
    get(target, key, receiver) {
      const inner: unknown = Reflect.get(target, key, receiver);
      if (typeof key === 'symbol' || !Object.hasOwn(target, key)) return inner;
      requested.add(`${path}/${key}`);
      return watched(inner, `${path}/${key}`, requested);
    },
  });
}

function pathsOf(value: unknown, path: string): string[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => [
    `${path}/${key}`,
    ...pathsOf(inner, `${path}/${key}`),
  ]);
}
