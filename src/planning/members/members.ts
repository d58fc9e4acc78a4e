/** The keys `store` and `members` of a cluster file, and what a change of the members means. Pure. */
import * as v from 'valibot';

const MEMBERS_MAX = 50;
const ROLES = ['operator', 'reader'] as const;

export const StoreEntry = v.pipe(
  v.string(),
  v.regex(
    /^(s3:\/\/[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](\/[\w./-]*)?|(?![\w+]+:|~)\P{Cc}{1,1000})$/u,
    'must be s3://BUCKET/PREFIX, the path of a directory (without ~), or off',
  ),
  v.check((entry) => !/AGE-SECRET-KEY-/i.test(entry), 'must not be a secret key'),
  v.description("Bucket (s3://BUCKET/PREFIX) or directory that stores the cluster's keys for its members, or off"),
);

/** The message never quotes the value, because it may be a secret key that was pasted by mistake. */
const PublicKey = v.pipe(
  v.string(),
  v.regex(/^age1[02-9ac-hj-np-z]{58}$/, 'must be an age public key (age1…), as belt cluster import prints it'),
  v.description('age public key'),
);

/** A dot is reserved for the certificates of readers, controllers and tokens. */
const MemberName = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9]([\w-]{0,48}[A-Za-z0-9])?$/, 'must be up to 50 letters, digits, "_" and "-"'),
);

const Role = v.pipe(v.picklist(ROLES), v.description('A reader gets a read-only certificate, and no key'));

export const Members = v.record(MemberName, v.object({ key: PublicKey, role: Role }));
export type Members = Readonly<v.InferOutput<typeof Members>>;
export type Member = Members[string];

export const MemberEntries = v.pipe(
  v.record(MemberName, v.union([PublicKey, v.strictObject({ key: PublicKey, role: v.optional(Role, 'operator') })])),
  v.maxEntries(MEMBERS_MAX),
  v.description('The people and pipelines that can open the store, each with an age public key'),
);
export type MemberEntries = v.InferOutput<typeof MemberEntries>;

export function membersOf(entries: MemberEntries): Members {
  const toMember = (entry: MemberEntries[string]): Member =>
    typeof entry === 'string' ? { key: entry, role: 'operator' } : entry;
  return Object.fromEntries(Object.entries(entries).map(([name, entry]) => [name, toMember(entry)]));
}

export function entriesOf(members: Members): MemberEntries {
  return Object.fromEntries(
    Object.entries(members).map(([name, member]) => [name, member.role === 'operator' ? member.key : member]),
  );
}

export const allKeys = (members: Members): string[] => Object.values(members).map(({ key }) => key);

export const operatorKeys = (members: Members): string[] =>
  Object.values(members).flatMap(({ key, role }) => (role === 'operator' ? key : []));

/** The name under which the cluster lists a member's certificates. */
export const certificateName = (name: string, { role }: Pick<Member, 'role'>): string =>
  role === 'reader' ? `reader.${name}` : name;

/** The operators whose key no longer belongs to an operator. They have copies of the cluster's keys. */
export function leavingOperators(before: Members, after: Members): string[] {
  const staying = operatorKeys(after);
  return Object.entries(before).flatMap(([name, { key, role }]) =>
    role === 'operator' && !staying.includes(key) ? name : [],
  );
}

/** A member may be named like a property of every object, such as `toString`. */
const memberNamed = (members: Members, name: string): Member | undefined =>
  Object.hasOwn(members, name) ? members[name] : undefined;

const isSame = (a: Member | undefined, b: Member | undefined): boolean => a?.key === b?.key && a?.role === b?.role;

/** The names of the certificates that were issued for an entry that has changed or is gone. */
export function endedCertificates(before: Members, after: Members): string[] {
  return Object.entries(before).flatMap(([name, member]) =>
    isSame(member, memberNamed(after, name)) ? [] : certificateName(name, member),
  );
}

export interface MemberChange {
  readonly name: string;
  readonly summary: string;
}

export const ROTATION = 'replace every shared key (then replace your saved copies of backup.key)';

/** One line for each member who is added, changed or removed. It has the key, so that a review covers that too. */
export function memberChanges(before: Members, after: Members): MemberChange[] {
  const leaving = leavingOperators(before, after);

  return Object.keys({ ...before, ...after }).flatMap((name) => {
    const was = memberNamed(before, name);
    const is = memberNamed(after, name);
    if (isSame(was, is)) return [];

    const effect = leaving.includes(name) ? `, and ${ROTATION}` : '';
    if (is === undefined) return { name, summary: `remove member ${name}${effect}` };
    const verb = was === undefined ? 'add' : 'change';
    return { name, summary: `${verb} member ${name} (${is.role}, ${is.key})${effect}` };
  });
}

/** The changes from the first list, and the departures from the others, which a different route has recorded. */
export function changesFromAll([first = {}, ...others]: readonly Members[], after: Members): MemberChange[] {
  const departures = others.flatMap((before) =>
    memberChanges(before, after).filter(({ name }) => memberNamed(before, name) !== undefined),
  );
  const changes = [...memberChanges(first, after), ...departures];
  return [...new Map(changes.map((change) => [change.summary, change])).values()];
}

/** What is wrong with a list of members, by the path of its key. */
export function memberConflicts(members: Members): [path: string, why: string][] {
  const conflicts: [string, string][] = [];
  for (const [first, ...others] of Map.groupBy(Object.keys(members), (name) => members[name]?.key).values())
    for (const name of others) conflicts.push([`members.${name}`, `has the same key as ${first}`]);

  if (operatorKeys(members).length === 0) conflicts.push(['members', 'requires at least one operator']);
  return conflicts;
}
