/** The small parts that every view uses. */
import { type ComponentChildren, createContext, type VNode } from 'preact';
import { useState } from 'preact/hooks';

import { freshness, useCluster } from '../data/cluster.ts';
import { duration, NONE, percent } from '../format.ts';
import type { SourceName, Subject } from '../model.ts';
import { linkTo, setParam } from '../route.ts';
import type { Tone } from '../states.ts';

interface CardProps {
  readonly title: ComponentChildren;
  /** Identifies the card within its view, if the title is not a string. */
  readonly name?: string;
  /** The card is marked when this source is stale. */
  readonly source?: SourceName;
  readonly aside?: ComponentChildren;
  readonly class?: string;
  readonly children?: ComponentChildren;
}

/** Shows the age of a source's data if it is not current. */
export function Stale({ source }: { source: SourceName }): VNode | null {
  const cluster = useCluster();
  const { at, stale, isLastKnown } = freshness(cluster, source);
  if (stale === null) return null;

  const age = at === null ? 'Unavailable' : `Stale, ${duration(cluster.now - at)} old`;
  return (
    <span class="stale" title={stale}>
      {isLastKnown ? 'May be outdated' : age}
    </span>
  );
}

export const CardName = createContext('');

export function Card({ title, name, source, aside, class: style = '', children }: CardProps): VNode {
  return (
    <section class={`card ${style}`}>
      <header>
        <h2>{title}</h2>
        {source && <Stale source={source} />}
        {aside && <div class="aside">{aside}</div>}
      </header>
      <CardName.Provider value={name ?? String(title)}>{children}</CardName.Provider>
    </section>
  );
}

export const Badge = ({ tone, children }: { tone: Tone; children: ComponentChildren }): VNode => (
  <span class={`badge tone-${tone}`}>{children}</span>
);

export const Empty = ({ children }: { children: ComponentChildren }): VNode => <p class="empty">{children}</p>;

/** Explains an empty list: its source is loading, has failed, or has nothing. */
export function NoRows({ source, children }: { source: SourceName; children: ComponentChildren }): VNode {
  const { at, stale } = freshness(useCluster(), source);
  if (at === null) return <Empty>{stale === null ? 'Loading…' : `Unavailable. ${stale}`}</Empty>;
  return <Empty>{stale === null ? children : <>Last known state: {children}</>}</Empty>;
}

/** Takes the place of a card that is hidden while it is empty, if its source could never be read. */
export function Unread({ title, source }: { title: string; source: SourceName }): VNode | null {
  const { at, stale } = useCluster().sources[source];
  if (at !== null || stale === null) return null;
  return (
    <Card title={title} source={source} class="flush">
      <Empty>{stale}</Empty>
    </Card>
  );
}

export const Link = (subject: Subject): VNode => <a href={linkTo(subject)}>{subject.name}</a>;

export function Bar({ value, tone }: { value: number; tone?: Tone }): VNode {
  return (
    <span class={`bar tone-${tone ?? (value >= 90 ? 'critical' : value >= 75 ? 'warning' : 'notice')}`}>
      <span style={{ width: `${Math.min(100, value)}%` }} />
    </span>
  );
}

/** A percentage with a bar. */
export function Meter({ value }: { value: number | null | undefined }): VNode {
  return (
    <span class="meter">
      <Bar value={value ?? 0} />
      <span>{value == null ? NONE : percent(value)}</span>
    </span>
  );
}

export function Command({ line }: { line: string }): VNode {
  const [label, setLabel] = useState('Copy');
  const copy = async (): Promise<void> => {
    setLabel(
      await navigator.clipboard.writeText(line).then(
        () => 'Copied',
        () => 'Failed',
      ),
    );
    setTimeout(() => setLabel('Copy'), 1_500);
  };
  return (
    <div class="command">
      <code>{line}</code>
      <button type="button" aria-label={`${label}: ${line}`} onClick={() => void copy()}>
        {label}
      </button>
    </div>
  );
}

/** Edits the view's `q` parameter. The `f` key focuses it. */
export function Filter({ value, label }: { value: string; label: string }): VNode {
  return (
    <input
      class="filter"
      type="search"
      aria-label={label}
      placeholder={label}
      value={value}
      onInput={({ currentTarget }) => setParam('q', currentTarget.value)}
    />
  );
}
