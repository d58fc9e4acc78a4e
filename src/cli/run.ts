/** One command line from words to exit code. Nothing here ends the process: tests run hundreds of lines in one. */
import { buildCommit } from '../files/build-commit.ts';
import { EXIT, isBeltError, NO_SWARM } from '../errors.ts';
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
import { inventoryNeedOf } from './inventory-needs.ts';

export type Terminal = Pick<UiOptions, 'stdout' | 'stderr' | 'stdin' | 'showAfterMs'>;

/** Runs a line and says what the process should exit with. */
export async function run(argv: readonly string[], terminal: Terminal, ports: Ports, version: string): Promise<number> {
  // Which flags stand before a cut-off command cannot be known before the line is split; for errors of the split itself
  // the plain words decide.
  const plain = {
    json: argv.includes('--json'),
    debug: argv.includes('--debug'),
    yes: false,
    progress: 'auto',
  } as const;
  const selection = { cluster: typedCluster(argv) };
  let ui = makeUi(terminal, ports, plain, selection);
  let path = '';
  // Whether the line goes on until Ctrl-C, which is its end and no failure.
  let follows = false;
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
    const parsed = await parseLine(line.entry, command, line.own, line.rest);
    if (parsed.help) {
      terminal.stdout.write(`${commandHelp(line.entry, command, ALL_COMMANDS, widthOf(terminal.stdout))}\n`);
      return EXIT.done;
    }
    selection.cluster = parsed.flags.cluster;
    ui = makeUi(terminal, ports, parsed.flags, selection);
    const its = { ports, ui, path, argv, selection };
    const runOnce = () => runParsed(command, parsed, its);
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

/** The commands that use `BELT_TOKEN` in place of a cluster's folder. */
const TAKES_TOKEN = /^(deploy|stack (deploy|ls|ps|history|rollback|rm)|service (ls|ps|logs|restart)|image (push|ls))$/;

async function runParsed(command: Command, parsed: ParsedLine, line: Line): Promise<number> {
  const { ports, ui, path, argv, selection } = line;
  // The help does without, which is half of what there is to load.
  const { Context } = await import('./command-context.ts');
  const flags = {
    ...parsed.flags,
    allowDataLoss: Boolean(parsed.args['allow-data-loss']),
    allowQuorumLoss: Boolean(parsed.args['allow-quorum-loss']),
    dryRun: Boolean(parsed.args['dry-run']),
    proposed: [],
    onSelect: (selected: Selection) => void Object.assign(selection, selected),
  };
  const context = new Context(ports, ui, flags, path, argv);
  // CI systems pass a missing secret as an empty value.
  if (ports.env['BELT_TOKEN'] === '' && TAKES_TOKEN.test(path))
    context.tell(
      'stack_warning',
      'BELT_TOKEN is set but empty, so it is ignored. Check that this job can read the secret.',
    );
  if (ports.env['BELT_TOKEN'] && TAKES_TOKEN.test(path)) {
    const { withToken } = await import('../operations/tokens/use-token.ts');
    return withToken(context, (inner, choice) =>
      runParsed(command, { ...parsed, flags: { ...parsed.flags, ...choice } }, { ...line, ports: inner }),
    );
  }

  const { findInOtherProjects, withOtherClusters } = await import('./other-projects.ts');
  const other = await findInOtherProjects(context);
  if (other !== null) return runParsed(command, { ...parsed, flags: { ...parsed.flags, ...other } }, line);

  try {
    return await runInContext(command, parsed, context);
  } catch (error) {
    throw withOtherClusters(context, error);
  } finally {
    if (!flags.dryRun) (await import('../state/known-projects.ts')).rememberProject(ports.cwd, ports.env);
  }
}

async function runInContext(command: Command, parsed: ParsedLine, context: Context): Promise<number> {
  const { Context } = await import('./command-context.ts');
  const { ports, ui, flags, choice, command: path } = context;
  const need = inventoryNeedOf(path);
  if (need !== 'cached') await (await import('../workspace/inventory/refresh.ts')).refreshBeforeCommand(context, need);
  const args = await selected(context, parsed.args);
  // Flags hold ranges too: `belt --host @role=manager docker …`.
  const selecting =
    args === parsed.args
      ? context
      : new Context(ports, ui, { ...flags, ...args, unsaved: context.unsaved }, path, choice.typed);
  const { withCommandJournal } = await import('../workspace/command-journal.ts');
  const showPlan = async (error: unknown): Promise<void> => {
    if (isBeltError(error) && error.reason === NO_SWARM)
      throw await (await noticeSwarm()).pointToAdoption(selecting, error);
    if (isBeltError(error, 'no_quorum')) throw (await noticeSwarm()).pointToDetach(selecting, error);
    if (!(error instanceof DryRun)) throw error;
    (await import('./views/steps.ts')).showSteps(selecting, error.steps);
  };
  const status = (await withCommandJournal(selecting, () => command.run(selecting, args)).catch(showPlan)) ?? EXIT.done;
  if (PRECEDES_SWARM.test(path)) await (await noticeSwarm()).warnOfUnmanagedSwarm(selecting);
  if (!choice.dryRun && MOVES_CONTEXT.test(path))
    await (await import('../operations/docker/docker-context.ts')).refreshContext(selecting);
  // All was done but what the user wants to happen afterwards.
  return status === EXIT.done && ui.warned.has('hook_failed') ? EXIT.partly : status;
}

const noticeSwarm = () => import('../operations/hosts/notice-swarm.ts');
/** These succeed without a swarm, and would lead the user on to forming one. */
const PRECEDES_SWARM = /^(create|bootstrap|doctor|plan)$/;

/** After these another manager may lead, or the operator have another certificate. */
const MOVES_CONTEXT = /^(swarm|certs|apply|keep|rm|kill|stop|start|restart)( |$)/;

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
