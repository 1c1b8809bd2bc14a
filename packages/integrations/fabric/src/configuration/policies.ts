/**
 * A policy decides whether a set of signers is authorized.
 *
 * A signature policy consumes each signer at most once, in the order of its rules. An additional
 * signature can therefore make a satisfied policy fail, so the whole set must be rejected if any
 * signature cannot be evaluated.
 */
import { InvalidConfiguration, require, UnsupportedInput, withErrorContext } from '../errors.ts';
import type { Features } from '../x509/certificate.ts';
import type { Identity } from './msp.ts';
import { type Principal, readPrincipal } from './principals.ts';
import {
  type ConfigGroup,
  type ConfigPolicy,
  implicitMetaPolicy,
  policyTypes,
  type SignaturePolicy,
  signaturePolicyEnvelope,
} from './values.ts';

export type Policy = (signers: readonly Identity[]) => boolean;

/**
 * A rule marks the signers that it consumes in `used`. If it fails, the caller discards the marks.
 */
type Rule = (signers: readonly Identity[], used: boolean[]) => boolean;

function compile(rule: SignaturePolicy | undefined, principals: readonly Principal[]): Rule {
  const { signedBy, outOf } = rule ?? {};
  if (signedBy !== undefined && outOf === undefined) {
    const principal = principals[signedBy];
    require(principal !==
      undefined, 'A signature policy refers to a principal that is not in its list of identities.');
    return (signers, used) => {
      const index = signers.findIndex(
        ({ msp, certificate }, at) => !used[at] && msp.satisfies(certificate, principal),
      );
      if (index >= 0) used[index] = true;
      return index >= 0;
    };
  }
  require(outOf !== undefined && signedBy === undefined, 'A signature policy has no rule.');
  const rules = outOf.rules.map((each) => compile(each, principals));
  return (signers, used) => {
    let satisfied = 0;
    for (const each of rules) {
      const attempt = [...used];
      if (!each(signers, attempt)) continue;
      satisfied++;
      for (const [index, isUsed] of attempt.entries()) used[index] = isUsed;
    }
    return satisfied >= outOf.count;
  };
}

function signaturePolicy(value: Buffer, features: Features): Policy {
  const { version, rule, identities } = signaturePolicyEnvelope.read(value);
  require(version === 0, `A signature policy has the unknown version ${version}.`);
  const principals = identities.map((each) => readPrincipal(each, features));
  const compiled = compile(rule, principals);
  return (signers) => compiled(signers, new Array<boolean>(signers.length).fill(false));
}

/**
 * Requires any, all, or a majority of the subgroups to satisfy their own policy of a given name.
 */
function implicitMeta(value: Buffer, groups: readonly Policies[]): Policy {
  const { subPolicy, rule } = implicitMetaPolicy.read(value);
  const parts = groups.map((group) => group.find(subPolicy) ?? (() => false));
  const thresholds = [1, parts.length, Math.floor(parts.length / 2) + 1];
  const threshold = thresholds[rule];
  if (threshold === undefined)
    throw new UnsupportedInput(`A policy has the unknown rule ${rule}. Use ANY, ALL or MAJORITY.`);
  return (signers) =>
    parts.length === 0 || parts.filter((policy) => policy(signers)).length >= threshold;
}

/** The policies of a group and its subgroups. */
export class Policies {
  readonly #path: string;
  readonly #groups: ReadonlyMap<string, Policies>;
  readonly #policies = new Map<string, Policy>();

  constructor(path: string, { groups, policies }: ConfigGroup, features: Features) {
    this.#path = path;
    this.#groups = new Map(
      [...groups].map(([name, group]) => [name, new Policies(`${path}/${name}`, group, features)]),
    );
    for (const [name, { policy }] of policies)
      this.#policies.set(name, this.#compile(name, policy, features));
    for (const [group, below] of this.#groups) {
      for (const [name, policy] of below.#policies) this.#policies.set(`${group}/${name}`, policy);
    }
  }

  /**
   * Looks up a policy by a relative name such as `Admins`, or by an absolute name such as
   * `/Channel/Application/Admins`.
   */
  find(name: string): Policy | undefined {
    if (!name.startsWith('/')) return this.#policies.get(name);
    if (!name.startsWith(`/${this.#path}`)) return undefined;
    if (name.length < this.#path.length + 2) {
      throw new UnsupportedInput(
        `The policy name ${name} is not supported, because it would crash Fabric's orderers. Use a name such as Admins or /Channel/Admins.`,
      );
    }
    return this.#policies.get(name.slice(this.#path.length + 2));
  }

  /** Returns the policies of the subgroup at a path. */
  at([name, ...rest]: readonly string[]): Policies | undefined {
    return name === undefined ? this : this.#groups.get(name)?.at(rest);
  }

  #compile(name: string, policy: ConfigPolicy['policy'], features: Features): Policy {
    return withErrorContext(`The policy /${this.#path}/${name}`, () => {
      if (policy?.type === policyTypes.signature) return signaturePolicy(policy.value, features);
      if (policy?.type === policyTypes.implicitMeta) {
        return implicitMeta(policy.value, [...this.#groups.values()]);
      }
      throw new InvalidConfiguration(
        `The policy type ${policy?.type} is unknown. Use Signature or ImplicitMeta.`,
      );
    });
  }
}
