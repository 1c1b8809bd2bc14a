/** The entry point of the offline verifier, a single HTML file that makes no network requests. */
import { render } from 'preact';
import { supportPageTranslation } from './page-translation.ts';
import { useDroppedFiles } from './proof-inputs.ts';
import { ProofVerifier } from './proof-verifier.tsx';

function OfflineVerifier() {
  useDroppedFiles();
  return <ProofVerifier />;
}

supportPageTranslation();
render(<OfflineVerifier />, document.getElementById('verifier')!);
