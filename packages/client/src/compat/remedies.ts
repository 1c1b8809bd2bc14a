/** The released form of the problem table. Each problem now carries its own `nextStep`. */
import { type ProblemCode, problemCodes, problemTable } from '@cairn/transport';

export const remedies = Object.fromEntries(
  problemCodes.map((code) => [code, problemTable[code].nextStep]),
) as Readonly<Record<ProblemCode, string>>;
