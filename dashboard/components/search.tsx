/** Jumps to a node, service, stack, group, datacenter, volume or domain. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';

import { type Cluster, useCluster } from '../data/cluster.ts';
import { matcher, number } from '../format.ts';
import { filterLink, linkTo, nodesLink, stackLink } from '../route.ts';
import { NODE_STATES, nodeTexts, nodeValues, roleOf, SERVICE_STATES, serviceTexts, type Tone } from '../states.ts';

interface Result {
  readonly name: string;
  readonly about: string;
  readonly tone: Tone;
  readonly href: string;
}

const RESULTS_MAX = 10;

function search({ nodes, services, volumes, domains }: Cluster, query: string): Result[] {
  const matches = matcher(query);
  const sets = (about: string, linkOf: (name: string) => string, names: readonly (string | null)[]): Result[] =>
    [...new Set(names)].flatMap((name) =>
      name && matches([name]) ? { name, about, tone: 'idle' as const, href: linkOf(name) } : [],
    );
  const all = [
    ...services
      .filter((service) => matches(serviceTexts(service)))
      .map(({ name, state }) => ({
        name,
        about: `service, ${state}`,
        tone: SERVICE_STATES[state],
        href: linkTo({ kind: 'service', name }),
      })),
    ...sets(
      'stack',
      stackLink,
      services.map(({ stack }) => stack),
    ),
    ...sets(
      'group',
      (name) => nodesLink(`group=${name}`),
      nodes.map(({ group }) => group),
    ),
    ...sets(
      'datacenter',
      (name) => nodesLink(`datacenter=${name}`),
      nodes.map(({ datacenter }) => datacenter),
    ),
    ...sets(
      'volume',
      (name) => filterLink('data', `"${name}"`),
      volumes.map(({ volume }) => volume),
    ),
    ...domains
      .filter(({ name }) => matches([name]))
      .map(({ name, service, status }) => ({
        name,
        about: `domain, ${status}`,
        tone: 'idle' as const,
        href: linkTo({ kind: 'service', name: service }),
      })),
    ...nodes
      .filter((node) => matches(nodeTexts(node), nodeValues(node)))
      .map((node) => ({
        name: node.name,
        about: `${roleOf(node)}, ${node.state}, ${node.datacenter}`,
        tone: NODE_STATES[node.state],
        href: linkTo({ kind: 'node', name: node.name }),
      })),
  ];
  const typed = query.trim().toLowerCase();
  const rank = ({ name }: Result): number => Number(name !== typed) + Number(!name.toLowerCase().includes(typed));
  return all.toSorted((a, b) => rank(a) - rank(b));
}

export function Search({ close }: { close: () => void }): VNode {
  const [query, setQuery] = useState('');
  const [index, setIndex] = useState(0);
  const found = search(useCluster(), query);
  const results = found.slice(0, RESULTS_MAX);
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const chosen = results[index];
    if (step !== undefined) setIndex((index + step + results.length) % (results.length || 1));
    else if (event.key === 'Enter' && chosen !== undefined) {
      location.hash = chosen.href;
      close();
    } else return;
    event.preventDefault();
  };
  return (
    <div class="search">
      <input
        role="combobox"
        aria-label="Search"
        aria-expanded="true"
        aria-controls="results"
        aria-activedescendant={`result${index}`}
        placeholder="Node, service, stack, volume, domain, label or address"
        value={query}
        onKeyDown={onKeyDown}
        onInput={({ currentTarget }) => {
          setQuery(currentTarget.value);
          setIndex(0);
        }}
      />
      <div id="results" role="listbox">
        {results.map(({ name, about, tone, href }, at) => (
          <a
            key={about + name}
            id={`result${at}`}
            role="option"
            aria-selected={at === index}
            href={href}
            onClick={close}
          >
            <b class={`key tone-${tone}`}>{name}</b>
            <span>{about}</span>
          </a>
        ))}
        {results.length === 0 && <p class="empty">No results</p>}
      </div>
      {found.length > results.length && (
        <p class="empty" role="status">
          Showing {results.length} of {number(found.length)} results. Type more to narrow the search.
        </p>
      )}
    </div>
  );
}
