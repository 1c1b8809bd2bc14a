import { cairnError, type ErrorCode } from '@cairn/transport';
import { expect, test } from 'vitest';
import { ReceiptAudit } from '../../src/submit/receipt-audit.ts';
import { CertifiedHeight } from '../../src/verify/certified-height.ts';
import { receiptOf } from '../support/scripted-orderer.ts';
import { VirtualTime } from '../support/virtual-time.ts';

/** Audits one receipt, after a check has failed too late for the stream that started it. */
async function auditAfterLateFailure(code: ErrorCode) {
  const time = new VirtualTime();
  const height = new CertifiedHeight(time, async () => {});
  const audit = new ReceiptAudit(time, { recoveries: 0, height } as never);
  const check = new Promise((_, reject) => time.after(500, () => reject(cairnError(code))));
  void height.waitBriefly(check);
  audit.received(receiptOf('payment-17'));
  await time.pass(1_000);
  audit.report();
  await time.pass(0);
  return { audit, height };
}

test("the audit leaves a stream's late VERIFICATION_FAILED to the stream", async () => {
  const { audit, height } = await auditAfterLateFailure('VERIFICATION_FAILED');
  expect(() => audit.report()).not.toThrow();
  await expect(height.heightFor(0)).rejects.toMatchObject({ code: 'VERIFICATION_FAILED' });
});

test('the audit reports a late fork, because a client that only submits has no other reader', async () => {
  const { audit } = await auditAfterLateFailure('FORKED');
  expect(() => audit.report()).toThrow(expect.objectContaining({ code: 'FORKED' }));
});
