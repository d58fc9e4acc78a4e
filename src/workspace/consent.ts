import { claimsOf, imageClaims } from '../config/claims.ts';
import type { FileClaim, Consents } from '../config/consent.ts';
import { usesOwnServers } from '../machines/driver-traits.ts';
import type { Home } from '../state/home.ts';
import { resolveSettings, type Settings } from '../config/settings.ts';
import type { DriverBlock } from '../config/top-level-keys.ts';
import type { Question } from './listener.ts';

export interface ConsentContext {
  readonly consents: Consents;
  readonly home: Home;
  tell(code: 'file_effect', message: string): void;
  ask(question: Question): Promise<void>;
  blocks(): Promise<readonly DriverBlock[]>;
  settings(): Promise<Settings>;
}

/** Prompts for dangerous values from files, or throws `protected`. `--yes` does not count: it confirms the command. */
export async function requireConsent(ctx: ConsentContext, settings: Settings, driver: DriverBlock): Promise<void> {
  await requireApproval(
    ctx,
    claimsOf(settings, driver, ctx.home.folder).filter(
      ({ first, key }) => first === 'ask' && key.startsWith(`${driver.name}.`),
    ),
  );
}

/** Prompts for the top-level programs, paths and endpoints that come from the cluster, before machines get them. */
export async function requireFactConsent(ctx: ConsentContext, { except = '' } = {}): Promise<void> {
  const claims = claimsOf(await ctx.settings(), null, ctx.home.folder);
  await requireApproval(
    ctx,
    claims.filter(({ first, key }) => first === 'ask' && key !== except),
  );
}

/** Prompts for the claims that are not approved yet. Throws as {@link requireConsent} does. */
export async function requireApproval(
  ctx: Pick<ConsentContext, 'consents' | 'ask'>,
  claims: readonly FileClaim[],
  instead = 'belt cluster config --trust',
): Promise<void> {
  const unapproved = ctx.consents.unrecorded(claims);
  if (unapproved.length === 0) return;
  await ctx.ask({ ...questionOf(unapproved), instead });
  ctx.consents.add(unapproved);
}

/** Reports, once per value, the file settings that affect machines: top-level ones and those of `driver`. */
export async function reportOptionEffects(ctx: ConsentContext, driver: string | null): Promise<void> {
  const block = (await ctx.blocks()).find(({ name }) => name === driver) ?? null;
  const settings = await ctx.settings();
  // Own servers get no user data. The creation of a cloud's machine passes its driver.
  const isUnused = (key: string): boolean => key === 'cloud_init' && usesOwnServers(driver ?? settings.driver);
  reportOnce(
    ctx,
    claimsOf(settings, block, ctx.home.folder).filter(({ first, key }) => first === 'tell' && !isUnused(key)),
  );
}

/** Reports, once each, the images that the groups of a cluster file specify. */
export function reportGroupImages(ctx: ConsentContext, groups: Parameters<typeof imageClaims>[0], file: string): void {
  reportOnce(ctx, imageClaims(groups, file, ctx.home.folder));
}

function reportOnce(ctx: ConsentContext, claims: readonly FileClaim[]): void {
  const unapproved = ctx.consents.unrecorded(claims);
  for (const claim of unapproved) ctx.tell('file_effect', describeClaim(claim));
  ctx.consents.add(unapproved);
}

/** Approves the values that the user passed as `KEY=VALUE`. `typed` is a configuration with only those values. */
export async function consentToTyped(ctx: ConsentContext, typed: string): Promise<void> {
  const blocks = await ctx.blocks();
  const sources = { flags: {}, env: {}, clusterFile: { name: 'typed', content: typed }, projectFile: null };
  const settings = resolveSettings(sources, blocks, await import('../config/config-file.ts'));
  ctx.consents.add(blocks.flatMap((block) => claimsOf(settings, block, ctx.home.folder)));
}

/** Asks once for all values and project programs, and stores the consent. `--yes` counts here. Throws `protected`. */
export async function trustAll(ctx: ConsentContext, settings: Settings, programs: readonly FileClaim[]): Promise<void> {
  const all = (await ctx.blocks()).flatMap((block) => claimsOf(settings, block, ctx.home.folder));
  await approve(ctx, [...all, ...programs]);
}

/** Asks once for the claims, and stores the consent. `--yes` counts here. Throws `protected`. */
export async function approve(
  ctx: Pick<ConsentContext, 'consents' | 'ask'>,
  claims: readonly FileClaim[],
): Promise<void> {
  const unapproved = ctx.consents.unrecorded([...new Map(claims.map((claim) => [claim.hash, claim])).values()]);
  if (unapproved.length > 0) await ctx.ask(questionOf(unapproved));
  ctx.consents.add(unapproved);
}

function questionOf(claims: readonly FileClaim[]): Question {
  const message = `${claims.map(describeClaim).join('\n')}\nAllow this?`;
  return { code: 'file_effects', message, default: false };
}

/** `.belt.yml:4: ec2.endpoint sends your credentials to https://cloud.example` */
function describeClaim({ place, key, does }: FileClaim): string {
  return `${place}: ${key} ${does}`;
}
