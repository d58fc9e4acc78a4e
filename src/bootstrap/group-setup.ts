/** Runs a group's setup on one machine, as root. */
import { hash } from 'node:crypto';

import { BeltError, cmd } from '../errors.ts';
import { renderShell } from '../files/template.ts';
import { redact } from '../input/secrets.ts';
import { type Machine, machineKey } from '../machines/machine.ts';
import { type Setup, setupIdentity } from '../planning/groups/setup-specification.ts';
import { LEAD_IN, pastLeadIn, quoteCommand } from '../quote.ts';
import type { SshConnection } from '../ssh/client.ts';
import { readLines } from '../ssh/lines.ts';
import { asRoot, rootCommand } from './login.ts';

export interface SetupRequest {
  readonly group: string;
  readonly setup: Setup;
  /** For all steps together. */
  readonly timeoutMs: number;
  readonly proxy: string | undefined;
  /** Called with the title of each step as it begins. */
  readonly onStep: (title: string) => void;
}

export interface SetupFailure {
  readonly error: BeltError;
  /** The last lines that the failed step printed, without control characters. */
  readonly output: readonly string[];
}

const OUTPUT_MAX = 4_096;
const LINES_SHOWN = 20;
/** The exit code of `timeout`. */
const TIMED_OUT = 124;
/** How much longer than the machine belt waits, ms. */
const MARGIN_MS = 60_000;

/** The interpreter of a script's `#!` line. A script without one stops at its first failing command. */
function interpreterOf(script: string): string[] {
  const [, program, argument] = /^#![ \t]*(\S+)[ \t]*([^\n]*)/.exec(script) ?? [];
  return program === undefined ? ['sh', '-e'] : [program, ...(argument?.trim() ? [argument.trim()] : [])];
}

function stepsOf({ packages, files, scripts }: Setup, { driver }: Machine): { title: string; words: string[] }[] {
  // Machines of the local driver share this computer's packages.
  const installs = packages.length > 0 && driver !== 'local';
  return [
    ...(installs ? [{ title: 'package installation', words: ['install_packages', ...packages] }] : []),
    ...files.map(({ path, mode, owner, content }) => ({
      title: `file ${path}`,
      words: ['write_file', path, mode, owner ?? '', content],
    })),
    ...scripts.map(({ name, run }) => ({ title: `script ${name}`, words: ['run_script', run, ...interpreterOf(run)] })),
  ];
}

function scriptFor(machine: Machine, { group, setup, timeoutMs, proxy }: SetupRequest): string {
  // The machine is part of the identity, because a snapshot contains the marker of the machine that it was taken from.
  const identity = hash('sha256', JSON.stringify([machineKey(machine), machine.createdAt, setupIdentity(setup)]));
  const functions =
    renderShell('system/cloud-init.sh') +
    renderShell('bootstrap/group-setup.sh', {
      is_local: Number(machine.driver === 'local'),
      identity,
      seconds: Math.ceil(timeoutMs / 1000),
      proxy: proxy ?? '',
      machine: machine.name,
      group,
    });
  const steps = stepsOf(setup, machine).map(({ title, words }, at) => quoteCommand(['step', `${at}`, title, ...words]));
  // In braces, the shell runs nothing unless it has received everything.
  return `${functions}{\nprepare\n${steps.map((step) => `${step}\n`).join('')}finish\n}\n`;
}

function plainLines(text: string): string[] {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
  const lines = redact(text.replaceAll(/\u001b\[[0-9;?]*[A-Za-z]/g, '')).split(/[\r\n]+/);
  return lines
    .map((line) => line.replaceAll(/\p{C}/gu, ' ').trimEnd())
    .filter((line) => line !== '')
    .slice(-LINES_SHOWN);
}

/** Returns null on success, or if the machine already has this setup. Throws if the connection fails. */
export async function runSetup(
  connection: SshConnection,
  machine: Machine,
  request: SetupRequest,
  signal: AbortSignal,
): Promise<SetupFailure | null> {
  const { name } = machine;
  const titles = stepsOf(request.setup, machine).map(({ title }) => title);
  const limit = AbortSignal.timeout(request.timeoutMs + MARGIN_MS);
  const stream = await connection.stream(asRoot(machine, pastLeadIn('exec sh')), {
    signal: AbortSignal.any([signal, limit]),
  });
  stream.stdin.on('error', () => undefined).end(LEAD_IN + scriptFor(machine, request));
  const seen = { step: 'the login', isDone: false, stderr: '' };
  const follow = async (): Promise<void> => {
    for await (const line of readLines(stream.stdout)) {
      const title = titles[Number(/belt-setup step (\d+)$/.exec(line)?.[1])];
      if (title !== undefined) request.onStep(title);
      seen.step = title ?? seen.step;
      seen.isDone ||= line.endsWith('belt-setup done');
    }
  };
  const collect = async (): Promise<void> => {
    for await (const bytes of stream.stderr) seen.stderr = (seen.stderr + String(bytes)).slice(-OUTPUT_MAX);
  };
  const code = await Promise.all([stream.exit, follow(), collect()]).then(
    ([status]) => status.code,
    (error: unknown) => (limit.aborted && !signal.aborted ? TIMED_OUT : Promise.reject(error)),
  );
  if (code === 0 && seen.isDone) return null;
  const output = plainLines(seen.stderr);
  const ending = code === TIMED_OUT ? 'timed out (setup_timeout)' : code ? `exited with code ${code}` : 'was cut off';
  const last = output.length === 0 ? '' : `: "${output.at(-1)?.slice(-150)}"`;
  const log = machine.driver === 'local' ? 'var/log/belt-setup.log' : '/var/log/belt-setup.log';
  const details = { machine: name, hint: cmd`${rootCommand(machine)} cat ${log}` };
  return {
    error: new BeltError('remote_command', `Setup failed on ${name}: ${seen.step} ${ending}${last}`, details),
    output,
  };
}
