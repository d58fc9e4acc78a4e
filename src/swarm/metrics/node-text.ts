/** Parses the metrics of one node, within a size limit. */
import { inflateRawSync } from 'node:zlib';

import { type Metric, parseMetrics } from '../../planning/metrics/exposition.ts';

const NODE_TEXT_MAX = 4 * 1024 * 1024;

export const parseNodeText = (text: string): Metric[] => parseMetrics(text.slice(0, NODE_TEXT_MAX));

/** Reads what a manager has relayed from a worker. */
export const parsePacked = (packed: string): Metric[] =>
  parseMetrics(inflateRawSync(Buffer.from(packed, 'base64'), { maxOutputLength: NODE_TEXT_MAX }).toString());
