/**
 * Hooks such as `.belt/hooks/pre-create`. A failing pre-hook stops the command before any change. The project may come
 * from someone else, so each file must belong to this user and its content must be approved.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { hash as computeHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';

import { BeltError, isBeltError, cmd } from '../errors.ts';
import { currentUser, ownershipProblem } from '../files/own-folder.ts';
import { claimHash, type FileClaim } from '../config/consent.ts';
import { isFolder } from '../state/find-home.ts';
import type { Home } from '../state/home.ts';
import { compressNames } from '../range/compress.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import { requireApproval } from './consent.ts';
import { durationMs } from '../input/duration.ts';
import type { WorkspaceView } from './workspace.ts';
import type { Step } from '../planning/steps/step.ts';
import { checkInterpreter, refuseDanglingLink } from './hook-file.ts';

/** The machine events that have hooks, in lifecycle order. */
const MACHINE_HOOKS = ['create', 'bootstrap', 'join', 'leave', 'rm'] as const;
/** These get a stack's name instead of machines. */
const STACK_HOOKS = ['deploy', 'rollback'] as const;
const HOOK_EVENTS = [...MACHINE_HOOKS, ...STACK_HOOKS];
type HookEvent = (typeof HOOK_EVENTS)[number];
/** The names of the affected machines, by upcoming event. */
export type HookTargets = Readonly<Partial<Record<HookEvent, readonly string[]>>>;

/** Returns the events for machines that join. Those without an agent are bootstrapped first. */
export function joinHookTargets(ws: WorkspaceView, names: readonly string[]): HookTargets {
  const cluster = ws.cluster();
  const bootstrapped = new Set(cluster.exists ? agentCacheIn(cluster.files.folder).bootstrapped : []);
  return { bootstrap: names.filter((name) => !bootstrapped.has(name)), join: names };
}

/** The default of `hook_timeout`. */
const DEFAULT_TIMEOUT = '5m';
/** The grace period between SIGTERM and SIGKILL, and for leftover processes' output after a hook exits, in ms. */
const GRACE_MS = 2_000;
/** The maximum size of a hook file, which is read for approval, and of the range in `BELT_RANGE`, in bytes. */
const PROGRAM_MAX = 16 << 20;
const RANGE_MAX = 100_000;

interface Hook {
  /** `pre-create`. */
  readonly name: string;
  readonly file: string;
  readonly claim: FileClaim;
}

/** Returns the existing hooks as claims that require approval. Throws as {@link readHook} does. */
export function hookClaims(home: Home): FileClaim[] {
  return HOOK_EVENTS.flatMap((event) => [readHook(home, `pre-${event}`), readHook(home, `post-${event}`)]).flatMap(
    (hook) => hook?.claim ?? [],
  );
}

/** Whether the project has any hook for machines. */
export function hasHooks(home: Home): boolean {
  return MACHINE_HOOKS.some((event) => hasHook(home, `pre-${event}`) || hasHook(home, `post-${event}`));
}

export function hasHook({ folder }: Home, name: `${'pre' | 'post'}-${HookEvent}`): boolean {
  return existsSync(path.join(folder, 'hooks', name));
}

/** Returns a hook, or null if missing. Throws `refused` if other users can modify it, and `config` if it cannot run. */
function readHook({ folder }: Home, name: string): Hook | null {
  const file = path.join(folder, 'hooks', name);
  for (const one of [path.dirname(file), file]) refuseDanglingLink(one);
  const stats = statSync(file, { throwIfNoEntry: false });
  if (stats === undefined) return null;
  const user = currentUser();
  const why = user === null ? null : ownershipProblem(file, user);
  if (why !== null)
    throw new BeltError('refused', `Refusing to run a hook that other users can modify: ${why}`, {
      hint: cmd`ls -l ${file}`,
    });
  if (!stats.isFile() || stats.size > PROGRAM_MAX || (stats.mode & 0o111) === 0)
    throw new BeltError('config', `The hook ${file} is not an executable file`, { hint: cmd`chmod +x ${file}` });
  const bytes = readFileSync(file);
  checkInterpreter(file, bytes);
  const content = computeHash('sha256', bytes);
  const hash = claimHash(folder, name, content);
  const does = 'runs on this computer with your permissions';
  return { name, file, claim: { key: name, place: path.join('.belt/hooks', name), first: 'ask', does, hash } };
}

/** A node that is replaced under its own name leaves first. A last `post-leave` would deregister the running node. */
function inOrderOfEffect(events: readonly HookEvent[], { leave = [], join = [] }: HookTargets): readonly HookEvent[] {
  const joining = new Set(join);
  if (!leave.some((name) => joining.has(name))) return events;

  const isDeparture = (event: HookEvent): number => Number(event === 'leave' || event === 'rm');
  return events.toSorted((a, b) => isDeparture(b) - isDeparture(a));
}

/**
 * Runs `action` between its hooks. Throws `failed`, `protected`, `refused` or `config` if a pre-hook fails or cannot
 * run. A failing post-hook is a warning. `failureOf` extracts the error from a result.
 */
export async function withHooks<T>(
  ws: WorkspaceView,
  targets: HookTargets,
  action: () => Promise<T>,
  failureOf: (result: T) => BeltError | null = () => null,
): Promise<T> {
  if (ws.choice.dryRun === true) {
    checkHooks(ws, targets);
    return action();
  }

  const pending = inOrderOfEffect(pendingHooks(ws, targets), targets);
  const hooks = await approvedHooks(ws, pending);
  if (hooks.size === 0) return action();
  const limit = await hookTimeout(ws);
  const run = async (when: 'pre' | 'post', event: HookEvent, result?: string): Promise<void> => {
    const hook = hooks.get(`${when}-${event}`);
    if (hook !== undefined) await runHook(ws, hook, targets[event] ?? [], limit, result);
  };
  const started: HookEvent[] = [];
  let result = 'failed';
  try {
    for (const event of pending) {
      await run('pre', event);
      started.push(event);
    }
    const done = await action();
    result = failureOf(done)?.code ?? 'done';
    return done;
  } catch (error) {
    if (isBeltError(error)) result = error.code;
    throw error;
  } finally {
    for (const event of started)
      await run('post', event, result).catch((error: unknown) => ws.tell('hook_failed', (error as Error).message));
  }
}

/** Lets the pre hooks stop an action that a later {@link withHooks} completes. They run again then. */
export async function runPreHooks(ws: WorkspaceView, targets: HookTargets): Promise<void> {
  const pending = pendingHooks(ws, targets);
  const hooks = await approvedHooks(ws, pending);
  for (const event of pending) {
    const hook = hooks.get(`pre-${event}`);
    if (hook !== undefined) await runHook(ws, hook, targets[event] ?? [], await hookTimeout(ws), undefined);
  }
}

const hookTimeout = async (ws: WorkspaceView): Promise<string> =>
  String((await ws.settings()).top.hook_timeout?.value ?? DEFAULT_TIMEOUT);

function pendingHooks(ws: WorkspaceView, targets: HookTargets): HookEvent[] {
  // A belt command inside a hook runs no hooks, which prevents endless recursion.
  return ws.ports.env['BELT_HOOK'] ? [] : HOOK_EVENTS.filter((event) => (targets[event] ?? []).length > 0);
}

function readHooks(ws: WorkspaceView, pending: readonly HookEvent[]): Hook[] {
  if (pending.length > 0) warnAboutUnknownHooks(ws);
  return pending.flatMap((event) => [`pre-${event}`, `post-${event}`]).flatMap((name) => readHook(ws.home, name) ?? []);
}

/** Throws what {@link withHooks} would throw for a hook that cannot be run. Runs nothing. */
export function checkHooks(ws: WorkspaceView, targets: HookTargets): void {
  readHooks(ws, pendingHooks(ws, targets));
}

export function hookedSteps(steps: readonly Step[]): HookTargets {
  const named = (...actions: readonly Step['do'][]): string[] =>
    steps.filter((step) => actions.includes(step.do)).flatMap(({ on }) => on);
  return {
    create: named('create'),
    bootstrap: named('bootstrap'),
    join: named('init', 'join'),
    leave: named('leave', 'forget'),
    rm: named('destroy'),
  };
}

/** Loads the pre- and post-hooks of the upcoming events, and requires approval of their content. */
async function approvedHooks(ws: WorkspaceView, pending: readonly HookEvent[]): Promise<Map<string, Hook>> {
  const hooks = readHooks(ws, pending);
  if (hooks.length === 0) return new Map();
  await requireApproval(
    ws,
    hooks.map(({ claim }) => claim),
  );
  return new Map(hooks.map((hook) => [hook.name, hook]));
}

/** Warns about misspelled hook names, which would otherwise be ignored silently. */
function warnAboutUnknownHooks(ws: WorkspaceView): void {
  const folder = path.join(ws.home.folder, 'hooks');
  if (!isFolder(folder)) return;
  const known = HOOK_EVENTS.flatMap((event) => [`pre-${event}`, `post-${event}`]);
  const others = readdirSync(folder).filter(
    (name) =>
      /^(pre|post)[-_.]?[a-z]+(\.(?!sample$|disabled$|bak$|orig$|old$|md$)\w+)?$/i.test(name) && !known.includes(name),
  );
  if (others.length > 0)
    ws.tell(
      'hook_unknown',
      `Ignoring unknown hook ${others.join(', ')} in ${folder}. Valid names, without a file extension: ${known.join(', ')}`,
    );
}

/** Waits for a process to exit. Returns a description of its failure, or null on success. */
function awaitExit(child: ChildProcess): Promise<string | null> {
  return new Promise((resolve) => {
    child.once('error', ({ message }) => resolve(`failed to start: ${message}`));
    child.once('exit', (code, signal) => resolve(code === 0 ? null : `exited with ${code ?? signal}`));
  });
}

/** Terminates a process group, with a grace period before SIGKILL. */
function terminateGroup({ pid }: ChildProcess): void {
  const kill = (signal: NodeJS.Signals): void => {
    try {
      if (pid !== undefined) process.kill(-pid, signal);
    } catch {
      // The process group has already exited.
    }
  };
  kill('SIGTERM');
  setTimeout(kill, GRACE_MS, 'SIGKILL').unref();
}

/** Runs a hook. Throws `failed` if the hook fails or times out. */
async function runHook(
  ws: WorkspaceView,
  { name, file }: Hook,
  machines: readonly string[],
  limit: string,
  result: string | undefined,
): Promise<void> {
  const env = {
    ...ws.ports.env,
    BELT_CLUSTER: ws.clusterName,
    BELT_RESULT: result,
    ...hookEnvironment(name, machines),
  };
  const timeout = AbortSignal.timeout(durationMs(limit));
  // A post-hook still runs after Ctrl-C.
  const stop = ws.signal.aborted ? timeout : AbortSignal.any([timeout, ws.signal]);
  const child = spawn(file, { cwd: path.dirname(ws.home.folder), env, detached: true, stdio: 'pipe' });
  const ended = awaitExit(child);
  const closed = new Promise((resolve) => child.once('close', resolve));
  for (const input of [child.stdout, child.stderr])
    createInterface({ input }).on('line', (line) => ws.tell('hook_says', `${name}: ${line}`));
  child.stdin.on('error', () => undefined);
  child.stdin.end(machines.map((machine) => `${machine}\n`).join(''));
  const end = (): void => terminateGroup(child);
  stop.addEventListener('abort', end, { once: true });
  const failure = await ended;
  stop.removeEventListener('abort', end);
  // The hook's background processes may keep its output open.
  await Promise.race([closed, new Promise((resolve) => setTimeout(resolve, GRACE_MS).unref())]);
  for (const output of [child.stdout, child.stderr]) output.destroy();
  if (result === undefined) ws.signal.throwIfAborted();
  if (failure === null) return;
  const why = timeout.aborted ? `timed out after ${limit}` : failure;
  throw hookFailed({ name, file }, `${why}${result === undefined ? '. Nothing was changed.' : ''}`);
}

const hookFailed = ({ name, file }: Pick<Hook, 'name' | 'file'>, why: string): BeltError =>
  new BeltError('failed', `The hook ${name} ${why}`, { hint: cmd`cat ${file}` });

function hookEnvironment(hook: string, machines: readonly string[]): Record<string, string | undefined> {
  if (STACK_HOOKS.some((event) => hook.endsWith(`-${event}`))) return { BELT_HOOK: hook, BELT_STACK: machines[0] };
  const range = compressNames(machines);
  return { BELT_HOOK: hook, BELT_RANGE: range.length > RANGE_MAX ? undefined : range };
}
