/** The options for Raft timing, tracing and logging. */

import { LOG_LEVELS } from '../../../../protocols/schema/fields.ts';
import { parseChoice, parseCount, parseDuration, parseOrNone } from '../values.ts';
import { type NodeOption, option } from './option.ts';
import { parseUrl } from './parsers.ts';

export const OPERATION_OPTIONS: readonly NodeOption[] = [
  option('heartbeatMs', 'TIME', "interval between the master's heartbeats", parseDuration(10, 60_000)),
  option(
    'electionTimeoutMs',
    'TIME',
    'minimum election timeout; the maximum is twice that',
    parseDuration(50, 600_000),
  ),
  option('compactAfter', 'N', 'log entries between snapshots', parseCount(10, 1_000_000)),
  option(
    'otlpEndpoint',
    'URL',
    'trace collector (OTLP over HTTP), such as http://127.0.0.1:4318, or none',
    parseOrNone(parseUrl),
    { default: 'OTEL_EXPORTER_OTLP_ENDPOINT' },
  ),
  option(
    'otlpLogsEndpoint',
    'URL',
    'collector for the logs of direct calls (OTLP over HTTP), or none',
    parseOrNone(parseUrl),
    { default: 'OTEL_EXPORTER_OTLP_LOGS_ENDPOINT' },
  ),
  option(
    'logLevel',
    'LEVEL',
    'error, warn, info, debug or silent; "fsched log-level" changes it while the node runs',
    parseChoice(LOG_LEVELS),
  ),
  option(
    'logFormat',
    'FORMAT',
    'log format: pretty, json, or auto (pretty on a terminal)',
    parseChoice(['auto', 'pretty', 'json']),
  ),
];
