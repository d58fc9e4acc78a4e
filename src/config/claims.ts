/** Finds the values in configuration files that affect the user's credentials or machines. */
import { effectOf, type OptionEffect, IMAGE_EFFECT } from '../machines/option-effects.ts';
import { isSecretKey, withoutSecrets } from './config-problem.ts';
import { claimHash, type FileClaim } from './consent.ts';
import { inForce, type Settings, type Sourced } from './settings.ts';
import { type DriverBlock, TOP_LEVEL } from './top-level-keys.ts';

/** The maximum number of list elements to show. */
const SHOWN_MAX = 5;
/** Programs, paths and endpoints that only cause a warning in a file, where the user can read them beforehand. */
const ASKED_FROM_CLUSTER: readonly string[] = ['cloud_init', 'engine_install_url', 'machine_proxy'];

/** Returns the active top-level and driver claims in key order. `project` is the project directory. */
export function claimsOf(settings: Settings, driver: DriverBlock | null, project: string): FileClaim[] {
  const top = Object.entries(TOP_LEVEL).map(
    ([key, schema]) => [key, schema, settings.top[key as keyof typeof TOP_LEVEL]] as const,
  );
  const driverKeys = Object.entries(driver?.schema.entries ?? {}).map(
    ([key, schema]) =>
      [`${driver?.name}.${key}`, schema as typeof schema & object, inForce(settings, driver?.name ?? '', key)] as const,
  );
  return [...top, ...driverKeys].flatMap(([key, schema, sourced]) => {
    const effect = effectOf(schema as Parameters<typeof effectOf>[0]);
    const isEmpty = Array.isArray(sourced?.value) && sourced.value.length === 0;
    return effect === null || sourced?.fromFile !== true || isEmpty ? [] : [claim(key, effect, sourced, project)];
  });
}

type Images = Readonly<Record<string, { readonly image?: string | number | object | undefined }>>;

/** Returns a claim for each image that a group in the cluster file specifies. */
export function imageClaims(groups: Images, file: string, project: string): FileClaim[] {
  return Object.entries(groups).flatMap(([name, { image }]) =>
    image === undefined
      ? []
      : [
          claim(
            `groups.${name}.image`,
            IMAGE_EFFECT,
            { value: typeof image === 'object' ? image : String(image), source: file },
            project,
          ),
        ],
  );
}

function claim(key: string, effect: OptionEffect, { value, source, fromCluster }: Sourced, project: string): FileClaim {
  const text = effect.show ?? ((one: unknown) => (typeof one === 'string' ? one : JSON.stringify(one)));
  const all = [withoutSecrets(key, value, '(secret)')].flat();
  const shown = isSecretKey(key) ? all : all.slice(0, SHOWN_MAX).map(text);
  const more = all.length > SHOWN_MAX ? ` and ${all.length - SHOWN_MAX} more` : '';
  return {
    key,
    place: fromCluster ? `The cluster (${source})` : source,
    first: fromCluster && ASKED_FROM_CLUSTER.includes(key) ? 'ask' : effect.first,
    does: `${effect.does} ${shown.join(', ')}${more}`,
    hash: claimHash(project, key, value),
  };
}
