// The charts of the last hour, for the cluster and for one silo.

import { h } from './dom.js';
import { get } from './api.js';
import { chart } from './chart.js';
import { bytes, clock, number } from './format.js';

const requests = {
  title: 'Requests', unit: 'per second', format: number, series: [
    { name: 'Writes', tone: 'accent', value: point => point.writesPerSecond },
    { name: 'Reads', tone: 'second', value: point => point.readsPerSecond },
    { name: 'Failed', tone: 'bad', value: point => point.failuresPerSecond },
  ],
};

const latency = {
  title: 'Latency', unit: 'milliseconds', format: number, series: [
    { name: 'Write p50', tone: 'accent', value: point => point.writeP50 },
    { name: 'Write p99', tone: 'warn', value: point => point.writeP99 },
    { name: 'Read p99', tone: 'second', value: point => point.readP99 },
  ],
};

const risk = {
  title: 'Groups at risk', unit: 'groups', format: number, isWhole: true, series: [
    { name: 'Under-replicated', tone: 'warn', value: point => point.underReplicated },
    { name: 'Unavailable', tone: 'bad', value: point => point.unavailable },
  ],
};

const data = unit => ({ title: 'Data on disk', unit, format: bytes, isBinary: true, series: [{ name: 'Log and state', tone: 'accent', value: point => point.dataBytes }] });
const processor = { title: 'Processor', unit: '% of its processors', format: number, series: [{ name: 'Process', tone: 'accent', value: point => point.processorPercent }] };
const memory = { title: 'Memory', unit: 'working set', format: bytes, isBinary: true, series: [{ name: 'Process', tone: 'second', value: point => point.memoryBytes }] };

export const clusterCharts = [requests, latency, risk, data('all silos')];
export const siloCharts = [processor, memory, requests, latency, data('this silo')];

// The history gains a point only every ten seconds.
let last = { read: -Infinity };

/** The history of one silo, or without a name that of the cluster. */
export async function loadHistory(silo) {
  if (last.silo !== silo || performance.now() - last.read > 8000) {
    last = { silo, history: await get('history', { silo }).then(found => silo ? found : withEarlier(found)), read: performance.now() };
  }
  return last.history;
}

// A stopped silo takes its samples along, and the silo that answers next may never have seen them. This tab has.
function withEarlier(history) {
  const key = `orleans-raft-history ${location.pathname}`;
  const points = new Map(history.points.map(point => [point.time, point]));
  for (const point of JSON.parse(sessionStorage.getItem(key) ?? '[]')) {
    if (Date.parse(history.time) - Date.parse(point.time) < 3600000 && point.silos > (points.get(point.time)?.silos ?? 0)) {
      points.set(point.time, point);
    }
  }
  const merged = [...points.values()].sort((left, right) => Date.parse(left.time) - Date.parse(right.time));
  sessionStorage.setItem(key, JSON.stringify(merged));
  return { ...history, points: merged };
}

export const lastHour = (view, history, charts) => [
  h('h2.between', 'The last hour, in UTC', history.points.length < 350 && history.points.length > 0 && h('span.soft.after', `recorded since ${clock(history.points[0].time, false)}`)),
  h('div.charts', charts.map(one => chart(view, history, one))),
];
