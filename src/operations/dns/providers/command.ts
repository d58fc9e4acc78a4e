/** A user's script as a DNS provider. docs/guides/https.md describes its arguments. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { DnsZone } from './zone.ts';
import type { ZoneOptions } from './zone.ts';
import type { ZoneRecord } from './zone.ts';
import { plainName, groupRecords, dnsFailure } from './zone.ts';
import { isInZone } from '../../../planning/domains/settings.ts';
import { quoteMachine } from '../../../swarm/client/agent-errors.ts';
import { tryProgram } from '../../../concurrency/subprocess.ts';
import { everyValueOf, redact } from '../../../input/secrets.ts';

async function runDnsScript(
  { zone, script, env, signal }: ZoneOptions,
  action: string,
  args: readonly string[] = [],
): Promise<string> {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-dns-'));
  try {
    const file = path.join(folder, 'dns');
    writeFileSync(file, script ?? '', { mode: 0o600 });
    // Starting the interpreter works where /tmp is mounted noexec.
    const [interpreter = '', ...flags] = (/^#!(.*)/.exec(script ?? '')?.[1] ?? '').trim().split(/\s+/);

    const options = {
      env: { PATH: process.env['PATH'], ...env },
      cwd: folder,
      signal,
      timeoutMs: 60_000,
      killSignal: 'SIGKILL',
    } as const;
    const { stdout, failure } = await tryProgram(interpreter, [...flags, file, action, zone, ...args], options);
    if (failure !== null) throw dnsFailure(zone, quoteMachine('The command', redact(failure, everyValueOf(env))));
    return stdout;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

export function commandZone(options: ZoneOptions): DnsZone {
  const { zone } = options;
  const shown = (line: string): string => redact(line, everyValueOf(options.env)).slice(0, 100);
  const parseLine = (line: string): ZoneRecord => {
    const [, name = '', ttl, type = '', value = ''] = /^(\S+)\s+(\d+)\s+(?:IN\s+)?(\w+)\s+(.*)$/i.exec(line) ?? [];
    if (!isInZone(plainName(name), zone))
      throw dnsFailure(zone, `expected NAME TTL TYPE VALUE. ${quoteMachine('The command', shown(line))}`);
    return { name: plainName(name), type: type.toUpperCase(), ttl: Number(ttl), value };
  };

  return {
    async list() {
      const lines = (await runDnsScript(options, 'list')).split('\n').map((line) => line.trim());
      const records = lines.filter(Boolean).map(parseLine);
      // A failed pipeline often prints nothing and exits with 0.
      if (records.length === 0) throw dnsFailure(zone, 'the command listed no records, not even SOA or NS');
      return groupRecords(records);
    },
    async put(set) {
      await runDnsScript(options, 'put', [set.name, set.type, String(set.ttl), ...set.values]);
    },
    async remove({ name, type }) {
      await runDnsScript(options, 'remove', [name, type]);
    },
  };
}
