/** The filters that find a few instances of a large cluster. Pure. */
import type * as Sdk from '@aws-sdk/client-ec2';
import { GENERATION_TAG } from '../../src/machines/generation.ts';
import { withinRegion } from '../../src/machines/regional-id.ts';
import type { ListScope } from '../../src/provision/driver.ts';

/** Unlike `InstanceIds`, a filter does not fail the request if an instance is gone. */
export const idFilter = (ids: readonly string[]): Sdk.Filter => ({
  Name: 'instance-id',
  Values: ids.map(withinRegion),
});

/** A generation is a time in seconds since 1970. */
const GENERATION_DIGITS = 10;

/**
 * The wildcard patterns that together match every generation above `number`. A filter cannot compare or exclude, and
 * cannot require a length either, because `?` also matches no character.
 */
export function patternsAbove(number: number): string[] {
  const digits = String(number);
  if (digits.length !== GENERATION_DIGITS) return ['*'];

  const patterns: string[] = [];
  for (let at = 0; at < digits.length; at += 1)
    for (let digit = Number(digits[at]) + 1; digit <= 9; digit += 1) patterns.push(`${digits.slice(0, at)}${digit}*`);
  return patterns.length > 0 ? patterns : ['*'];
}

/** The additional filters of each request in a region. EC2 combines the filters of one request with "and". */
export function requestsFor({ named, successors }: ListScope, region: string): Sdk.Filter[][] {
  if (successors !== undefined)
    return [[{ Name: `tag:${GENERATION_TAG}`, Values: patternsAbove(Math.max(...successors.generations)) }]];
  // The members of a batch get their `Name` after the launch, and no filter finds them by name until then.
  if (named === undefined || named.includesUnnamed) return [[]];

  const byName = [{ Name: 'tag:Name', Values: [...named.names] }];
  const ids = named.records.flatMap((one) => (one.driver === 'ec2' && one.region === region ? one.id : []));
  return ids.length === 0 ? [byName] : [byName, [idFilter(ids)]];
}
