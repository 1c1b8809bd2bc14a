/** The console's page for proofs: the shared verifier, with this channel's block 0 as a default. */
import { fromHex, type VerifiedProof } from '@cairn/ledger';
import { blockHref, proofHref, verifierHref } from '../browser/routes.ts';
import { useLoaded } from '../components/loading.tsx';
import { SaveGenesis } from '../components/save-button.tsx';
import type { ChannelSummary } from '../model/api.ts';
import type { WatchProps } from '../model/channel-watch.ts';
import type { ProofResult } from '../proofs/proof-file.ts';
import type { OpenedFile } from '../proofs/proof-inputs.ts';
import { ProofVerifier } from '../proofs/proof-verifier.tsx';

export function ProofPage(props: WatchProps & { readonly channels: readonly ChannelSummary[] }) {
  const { watch, channels } = props;
  const { channel, channelId } = watch.info;
  const loaded = useLoaded(channelId, async (): Promise<OpenedFile> => {
    const bytes = await watch.verification.certification.genesis();
    return { kind: 'genesis', name: `block 0 of ${channel} from this gateway`, bytes };
  });
  const genesis = loaded.state === 'loaded' ? loaded.value : undefined;
  const noteOn = (result: ProofResult) => {
    if (result.kind === 'valid' && result.proof.channelId === channelId) {
      return <Comparison watch={watch} proof={result.proof} />;
    }
    if (result.kind !== 'elsewhere' || result.channelId === channelId) return null;
    const there = channels.find((other) => other.channelId === result.channelId);
    return there && <a href={proofHref(there.channel)}>Verify it there</a>;
  };
  return (
    <article class="page">
      <div class="title">
        <h1>Verify a proof</h1>
        <span class="buttons screen-only">
          <a class="button" href={verifierHref} download="">
            Download the offline verifier
          </a>
          <SaveGenesis watch={watch} />
        </span>
      </div>
      <ProofVerifier defaultGenesis={genesis} noteOn={noteOn} />
    </article>
  );
}

/**
 * Compares the proof's block with the live channel, because an attacker with retired keys can forge
 * a proof that verifies against block 0. The comparison is separate from the result, which must
 * not depend on a server.
 */
function Comparison({ watch, proof }: WatchProps & { readonly proof: VerifiedProof }) {
  const { channel, block, blockHash } = proof;
  const { certification } = watch.verification;
  const compare = () => certification.certificateOf(block, fromHex(blockHash));
  const loaded = useLoaded(blockHash, compare, (certificate) => certificate === null);
  const certificate = loaded.state === 'loaded' ? loaded.value : null;
  if (certificate?.fault) {
    return <p class="alert">Do not rely on this proof. {certificate.fault}</p>;
  }
  return (
    <p class="quiet screen-only">
      The live channel {certificate === null ? 'has not confirmed' : 'also confirms'}{' '}
      <a href={blockHref(channel, block)}>this block</a>.
    </p>
  );
}
