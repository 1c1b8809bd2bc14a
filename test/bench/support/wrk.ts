/** Generates REST load with wrk: one thread, and one keep-alive connection for each caller. */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startGuarded } from '../../support/guarded-process.ts';
import { payloadOf } from './load.ts';
import type { LatencyReport } from './statistics.ts';

/** wrk omits slower responses from its latencies, so this exceeds the gateway's own timeout. */
const TIMEOUT = '30s';

/** wrk itself only counts statuses from 400 up, and cannot know that a receipt is a duplicate. */
const SCRIPT = `
local threads = {}
function setup(thread) table.insert(threads, thread) end

function init(args)
  math.randomseed(tonumber(args[1]))
  if args[2] == "read" then blocks = tonumber(args[3])
  else payload = args[3]:gsub("..", function(hex) return string.char(tonumber(hex, 16)) end) end
  failures, firstFailure = 0, ""
end

local function uuid()
  local random = math.random
  return string.format("%04x%04x-%04x-4%03x-%04x-%06x%06x",
    random(0, 0xffff), random(0, 0xffff), random(0, 0xffff), random(0, 0xfff),
    random(0x8000, 0xbfff), random(0, 0xffffff), random(0, 0xffffff))
end

function request()
  if blocks then return wrk.format("GET", wrk.path .. "/blocks/" .. math.random(blocks)) end
  wrk.headers["Idempotency-Key"] = uuid()
  return wrk.format("POST", wrk.path .. "/transactions", nil, payload)
end

function response(status, headers, body)
  if status < 200 or status > 299 or body:find('"duplicate":true', 1, true) then
    if failures == 0 then firstFailure = status .. " " .. body end
    failures = failures + 1
  end
end

function done(summary, latency)
  local errors, failures = summary.errors, threads[1]:get("failures")
  if failures > 0 then print("First failed response: " .. threads[1]:get("firstFailure")) end
  print(string.format(
    '\\nRESULT {"calls":%d,"seconds":%f,"p50":%f,"p99":%f,"failures":%d,"socketErrors":%d}',
    summary.requests, summary.duration / 1e6, latency:percentile(50) / 1e3,
    latency:percentile(99) / 1e3, failures,
    errors.connect + errors.read + errors.write + errors.timeout))
end
`;

export interface WrkPlan {
  /** The URL of the channel. */
  readonly url: string;
  readonly token: string | null;
  readonly folder: string;
}

/** Either writes payloads of this many bytes, or reads random blocks from 1 to this number. */
export type WrkCall = { readonly write: number } | { readonly read: number };

export interface WrkReport extends LatencyReport {
  readonly calls: number;
  readonly seconds: number;
}

type WrkResult = WrkReport & { failures: number; socketErrors: number };

/** Returns null if wrk is not installed. */
export function wrkVersion(): string | null {
  const { stdout, error } = spawnSync('wrk', ['--version'], { encoding: 'utf8' });
  return error === undefined ? stdout.split(' ', 2).join(' ') : null;
}

/** Returns a function that runs wrk, and rejects if any call fails. */
export function prepareWrk({ url, token, folder }: WrkPlan) {
  const script = join(folder, 'calls.lua');
  writeFileSync(script, SCRIPT);
  return async (call: WrkCall, callers: number, seconds: number): Promise<WrkReport> => {
    const scriptArguments =
      'read' in call
        ? ['read', String(call.read)]
        : ['write', Buffer.from(payloadOf(call.write)).toString('hex')];
    const parameters = [
      ...['-t1', `-c${callers}`, `-d${seconds}s`, '--timeout', TIMEOUT, '-s', script],
      ...(token === null ? [] : ['-H', `Authorization: Bearer ${token}`]),
      ...[url, '--', String(randomInt(2 ** 47)), ...scriptArguments],
    ];
    const outputFile = join(folder, 'wrk.log');
    const wrk = await startGuarded({ command: 'wrk', parameters, outputFile });
    await wrk.ended;
    return parseOutput(wrk.output());
  };
}

function parseOutput(output: string): WrkReport {
  const json = /^RESULT (.*)$/m.exec(output)?.[1];
  if (json === undefined) throw new Error(`wrk failed:\n${output}`);
  const { failures, socketErrors, ...report } = JSON.parse(json) as WrkResult;
  if (failures === 0 && socketErrors === 0 && report.calls > 0) return report;
  const counts = `${report.calls} responses, ${failures} failures and ${socketErrors} socket errors`;
  throw new Error(`wrk received ${counts}:\n${output}`);
}
