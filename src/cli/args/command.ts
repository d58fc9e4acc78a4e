/** What the argument parser knows about a command. */
import type { InferredOptionTypes, Options } from 'yargs';

/**
 * How many arguments a positional takes: exactly one, at most one, at least one, or any number. Only the last
 * positional may take several, and a required one cannot follow an optional one.
 */
export type Positional = 'one' | 'optional' | 'many' | 'any';
type PositionalValue<P extends Positional> = P extends 'one'
  ? string
  : P extends 'optional'
    ? string | undefined
    : string[];

export type PositionalSpecs = Readonly<Record<string, Positional>>;
export type OptionSpecs = Readonly<Record<string, Options & { readonly allowsEmpty?: boolean }>>;

/**
 * The arguments of `run`: positionals and options by name, and in `rest` the arguments that belt passes on (after
 * `docker`, `ssh NAME` and `exec … --`).
 */
export type CommandArgs<P extends PositionalSpecs, O extends OptionSpecs> = {
  readonly [K in keyof P]: PositionalValue<P[K]>;
} & Readonly<InferredOptionTypes<{ [K in keyof O]: O[K] }>> & { readonly rest: readonly string[] };

export interface CommandSpec<P extends PositionalSpecs = PositionalSpecs, O extends OptionSpecs = OptionSpecs> {
  /** In the order in which they are typed. */
  readonly positionals: P;
  /** yargs option definitions, each with a `describe`. `GLOBAL_OPTIONS` are added to them. */
  readonly options: O;
  /** Example commands for the help. */
  readonly examples?: readonly string[];
}

/** An entry of the command table (`src/cli/commands.ts`). */
export interface CommandEntry<Spec extends CommandSpec = CommandSpec> {
  /** One word, or two (`cluster new`). */
  readonly path: string;
  readonly synopsis: string;
  readonly summary: string;
  /**
   * The arguments that are passed on unparsed: all (`docker`), all after the first (`ssh`), or all after `--` (`exec`).
   */
  readonly rest?: 'all' | 'after-name' | 'after-dashes';
  load(): Promise<{ readonly command: Spec }>;
}

/** Commands under one heading of the help. */
export interface CommandGroup<Own extends CommandSpec = CommandSpec> {
  readonly title: string;
  readonly entries: readonly CommandEntry<Own>[];
}
