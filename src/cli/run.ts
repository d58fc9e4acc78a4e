/** One command line from words to exit code. Nothing here ends the process: tests run hundreds of lines in one. */
import { channel } from 'node:diagnostics_channel';

import { buildCommit } from '../files/build-commit.ts';
import { EXIT, isBeltError } from '../errors.ts';
import { fold, widthOf } from './output/fold.ts';
import { page } from './output/pager.ts';
import { createUi, type Ui, type UiOptions } from './output/ui.ts';
import type { Command } from './command.ts';
import { COMMAND_GROUPS, ALL_COMMANDS } from './commands.ts';
import type { Context } from './command-context.ts';
import type { GlobalFlags } from './args/global-options.ts';
import { typedCluster, withSelection } from './suggestion-scope.ts';
import type { Ports, Selection } from '../workspace/workspace.ts';
import { DOCKER_SPELLINGS } from './args/docker-spellings.ts';
import { commandHelp, overview } from './args/help.ts';
import type { ParsedLine } from './args/parse.ts';
import { splitLine } from './args/split.ts';
import { isSelector } from '../range/selector.ts';
import { secretsIn } from '../input/secrets.ts';
import { DryRun } from '../workspace/propose.ts';
import type { TracedCommand } from './trace/report.ts';

export type Terminal = Pick<UiOptions, 'stdout' | 'stderr' | 'stdin' | 'showAfterMs'>;

/** Publishes the timeouts that a command has reached. The end-to-end tests subscribe to it from a preload. */
const TIMEOUTS = channel('belt:timeouts');

/** Runs a line and says what the process should exit with. */
export async function run(argv: readonly string[], terminal: Terminal, ports: Ports, version: string): Promise<number> {
  const isDebugged = /^(1|true|yes|on)$/i.test(ports.env['BELT_DEBUG'] ?? '');
  // Which flags stand before a cut-off command cannot be known before the line is split; for errors of the split itself
  // the plain words decide.
  const plain = {
    json: argv.includes('--json'),
    debug: isDebugged || argv.includes('--debug'),
    yes: false,
    progress: 'auto',
  } as const;
  const selection = { cluster: typedCluster(argv) };
  let ui = makeUi(terminal, ports, plain, selection);
  let path = '';
  // Whether the line goes on until Ctrl-C, which is its end and no failure.
  let follows = false;
  let traced: TracedCommand | undefined;
  try {
    const line = splitLine(argv, ALL_COMMANDS);
    if (line.entry === null) {
      const columns = widthOf(terminal.stdout);
      const text = line.own.includes('--version')
        ? versionText(version, plain.json)
        : fold(overview(line.group, line.own, COMMAND_GROUPS, columns), columns);
      terminal.stdout.write(`${text}\n`);
      return EXIT.done;
    }
    path = line.entry.path;
    const [{ parseLine }, { command }] = await Promise.all([import('./args/parse.ts'), line.entry.load()]);
    const typed = await parseLine(line.entry, command, line.own, line.rest);
    const parsed = { ...typed, flags: { ...typed.flags, debug: isDebugged || typed.flags.debug } };
    if (parsed.help) {
      terminal.stdout.write(`${commandHelp(line.entry, command, ALL_COMMANDS, widthOf(terminal.stdout))}\n`);
      return EXIT.done;
    }
    selection.cluster = parsed.flags.cluster;
    ui = makeUi(terminal, ports, parsed.flags, selection);
    const its = { ports, ui, path, argv, selection };
    if (parsed.flags.debug || TIMEOUTS.hasSubscribers)
      traced = (await import('./trace/report.ts')).traceCommand(path, parsed.flags, ui, TIMEOUTS);
    const runCommandOnce = () => runParsed(command, parsed, its);
    const runOnce = () => traced?.run(runCommandOnce) ?? runCommandOnce();
    const { watch: watches, follow } = parsed.args as { readonly watch?: unknown; readonly follow?: unknown };
    follows = watches === true || follow === true;
    if (watches !== true) return await runOnce();
    const [{ isWatchedList }, { watch }] = await Promise.all([import('./views/list.ts'), import('./output/watch.ts')]);
    if (!isWatchedList(command)) return await runOnce();
    return await watch(runOnce, ui, terminal.stdout.isTTY === true, ports.signal);
  } catch (error) {
    if (follows && ports.signal.aborted) return EXIT.done;
    const [{ resolveError, interrupted }, { withValidSuggestion }] = await Promise.all([
      import('../workspace/hints/resolve-error.ts'),
      import('./args/validate-suggestion.ts'),
    ]);
    const shown = ports.signal.aborted ? interrupted(error) : error;
    ui.error(resolveError(await withValidSuggestion(shown, ALL_COMMANDS), ports, { args: argv, path, ...selection }));
    if (ports.signal.aborted) return EXIT.interrupted;
    return isBeltError(shown) ? shown.exit : EXIT.failed;
  } finally {
    traced?.end();
  }
}

interface Line {
  readonly ports: Ports;
  readonly ui: Ui;
  readonly path: string;
  readonly argv: readonly string[];
  /** Is updated when the command reads a cluster file. */
  readonly selection: Selection;
}

async function runParsed(command: Command, { flags, args }: ParsedLine, line: Line): Promise<number> {
  const { ports, ui, path, argv, selection } = line;
  // The help does without these, which are half of what there is to load.
  const { Context } = await import('./command-context.ts');
  const { runOperation, usesToken } = await import('../operations/run/run-operation.ts');
  const { withKinds } = await import('../operations/run/with-kinds.ts');
  const { findInOtherProjects, rememberDeployment, withOtherClusters } = await import('./other-projects.ts');

  const own = new Context(withKinds(ports), ui, flags, path, {
    allowDataLoss: Boolean(args['allow-data-loss']),
    acceptUnpaused: Boolean(args['accept-unpaused']),
    allowQuorumLoss: Boolean(args['allow-quorum-loss']),
    allowLockout: Boolean(args['allow-lockout']),
    dryRun: Boolean(args['dry-run']),
    typed: argv,
    onSelect: (selected: Selection) => void Object.assign(selection, selected),
  });
  const other = usesToken(own) ? null : await findInOtherProjects(own);
  const context = other === null ? own : own.for(own.with(other));

  try {
    const status = await runOperation(context, (ws) => runCommand(command, context.for(ws), args));
    if (other !== null) rememberDeployment(own, other);
    // The operation succeeded, but a hook after it did not.
    return status === EXIT.done && ui.warned.has('hook_failed') ? EXIT.partly : status;
  } catch (error) {
    const { withProjectHint } = await import('./project-hints.ts');
    throw withOtherClusters(context, withProjectHint(context, error, args));
  } finally {
    if (!own.choice.dryRun) (await import('../state/known-projects.ts')).rememberProject(ports.cwd, ports.env);
  }
}

/** Resolves the selectors, runs the command, and prints the plan that ends a dry run. */
async function runCommand(command: Command, context: Context, typed: ParsedLine['args']): Promise<number> {
  const args = await selected(context, typed);
  // Flags hold ranges too: `belt --host @role=manager docker …`.
  const ctx = args === typed ? context : context.for(context, { ...context.flags, ...args });
  try {
    return (await command.run(ctx, args)) ?? EXIT.done;
  } catch (error) {
    if (!(error instanceof DryRun)) throw error;
    return (await import('./views/steps.ts')).showPreview(ctx, error.preview);
  }
}

/** The arguments with the names that selectors in them stand for; the same where there is none. */
async function selected<Args extends object>(ctx: Context, args: Args): Promise<Args> {
  if (!Object.values(args).flat().some(isSelector)) return args;
  return (await import('../operations/machines/select-names.ts')).withSelected(ctx, args);
}

const PATHS = new Set([...ALL_COMMANDS.map(({ path }) => path), ...DOCKER_SPELLINGS.keys()]);

function makeUi(
  terminal: Terminal,
  ports: Ports,
  flags: Pick<GlobalFlags, 'json' | 'debug' | 'yes' | 'progress'>,
  selection: Selection,
) {
  const { stdout, stderr, showAfterMs } = terminal;
  return createUi({
    stdout,
    stderr,
    showAfterMs,
    get stdin() {
      return terminal.stdin;
    },
    json: flags.json,
    debug: flags.debug,
    yes: flags.yes,
    progress: flags.progress as UiOptions['progress'],
    color: !ports.env['NO_COLOR'] && ports.env['TERM'] !== 'dumb',
    redraws: ports.env['TERM'] !== 'dumb' && !ports.env['CI'],
    secrets: secretsIn(ports.env),
    suggest: (text) => withSelection(text, selection, PATHS),
    signal: ports.signal,
    page: (lines) => page(lines, ports.env),
  });
}

/** `belt --version`. */
function versionText(belt: string, json: boolean): string {
  const commit = buildCommit();
  const document = { belt, commit, node: process.versions.node, platform: `${process.platform}-${process.arch}` };
  return json ? JSON.stringify(document) : `belt ${belt}${commit === null ? '' : ` (commit ${commit})`}`;
}
