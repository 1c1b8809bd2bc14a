/** The entry point of the offline verifier, a single HTML file that makes no network requests. */
import { render } from 'preact';
import { supportPageTranslation } from './browser/page-translation.ts';
import { useDroppedFiles } from './proofs/proof-inputs.ts';
import { ProofVerifier } from './proofs/proof-verifier.tsx';

function OfflineVerifier() {
  useDroppedFiles();
  return <ProofVerifier />;
}

supportPageTranslation();
render(<OfflineVerifier />, document.getElementById('verifier')!);
