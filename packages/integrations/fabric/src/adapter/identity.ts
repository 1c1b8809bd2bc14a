/** Checks that peers will accept the blocks that this adapter signs. */
import type { BlockSigner } from '../blocks.ts';
import type { ChannelConfiguration } from '../configuration/channel.ts';
import { serializedIdentity } from '../configuration/values.ts';
import { require, withErrorContext } from '../errors.ts';

const BLOCK_VALIDATION_POLICY = '/Channel/Orderer/BlockValidation';

/** Throws `Rejected` unless `signer` may sign the blocks that follow `configuration`. */
export function requireBlockSigner(configuration: ChannelConfiguration, signer: BlockSigner): void {
  const { mspId } = serializedIdentity.read(signer.creator);
  const fault = `Peers would reject blocks signed by this adapter's certificate, with MSP id ${mspId}`;
  withErrorContext(fault, () => {
    const identity = configuration.identify(signer.creator);
    const isAccepted =
      identity !== null &&
      configuration.policies.find(BLOCK_VALIDATION_POLICY)?.([identity]) === true;
    require(isAccepted, `It does not satisfy ${BLOCK_VALIDATION_POLICY}. Check the certificate and the MSP id.`);
  });
}
