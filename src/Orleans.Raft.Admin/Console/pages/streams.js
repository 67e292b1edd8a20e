import { h } from '../dom.js';
import { get, post } from '../api.js';
import { bytes, date, number, visible } from '../format.js';
import { action, card, confirm, cursorPager, empty, facts, heading, href, table } from '../parts.js';

const known = cell => queue => queue.problem ? '–' : cell(queue);
const key = text => h('div.key', visible(text));
const laggingOf = queue => queue.problem ? visible(queue.problem) : queue.lagging.map(key);
const refresh = view => h('button', { type: 'button', onclick: view.refresh }, 'Refresh');
const back = h.bind(null, 'a', { href: href('streams') }, 'All queues');
const stateOf = one => one.parkedAt ? h('span.badge.plain', 'Parked') : h(`span.badge.${one.isStuck ? 'bad' : 'warn'}`, one.isStuck ? 'Stuck' : 'Failing');
const streamLink = one => h('a.key', { href: href('streams', { provider: one.provider, namespace: one.namespace, key: one.key }) }, visible(one.stream));

const counted = (row, field) => row[field] == null ? 'Not known' : number(row[field]) + (row[field] === row.mostCounted ? '+' : '');

async function load({ parameters: { provider, id, namespace, key, after, list } }) {
  if (id) {
    return get('streams/event', { provider, id });
  }
  if (key) {
    return Object.assign(...await Promise.all(['subscriptions', 'recent'].map(part => get(`streams/${part}`, { provider, namespace, key }))));
  }
  if (list) {
    return get('streams/retained', { provider: list, after, limit: 50 });
  }
  // The queues are shown even if one of them does not answer.
  const problem = error => ({ problem: error.message });
  return Object.assign(...await Promise.all([get('streams'), get('streams/failing').catch(problem), get('letters', { after, limit: 50 }).catch(problem)]));
}

// The list of failing deliveries is about a second behind.
const ask = (view, { label, route, body, text, isDangerous }) => action(view, `${label}…`, () => confirm(view, {
  title: `${label}?`,
  text,
  verb: label,
  isDangerous,
  run: async () => (await Promise.all([post(route, body), new Promise(done => setTimeout(done, 2000))]))[0],
  then: () => view.parameters.id ? view.go({ id: null, provider: null }) : view.refresh(),
}), isDangerous ? 'risky' : 'plain');

const unsubscribe = (view, subscriber, body) => ask(view, {
  label: 'Unsubscribe', route: 'streams/unsubscribe', body, isDangerous: true,
  text: `${visible(subscriber)} will get no further events of this stream, including those that wait for it.`,
});

function actionsOf(one, view) {
  const [body, what] = [{ provider: one.provider, id: one.id }, `the event ${one.token} of ${visible(one.stream)}`];
  return one.parkedAt ? [
    ask(view, { label: 'Republish', route: 'letters/republish', body, text: `All subscribers of the stream get ${what} again, with a new token.` }),
    ask(view, { label: 'Purge', route: 'letters/purge', body, isDangerous: true, text: `The dead letter with ${what} is deleted for good.` }),
  ] : [
    one.token && ask(view, { label: 'Park', route: 'streams/park', body, text: `The subscriber continues after ${what}, which is kept as a dead letter.` }),
    one.token && ask(view, { label: 'Skip', route: 'streams/skip', body, isDangerous: true, text: `The subscriber continues after ${what}, and never gets it.` }),
    !one.isImplicit && unsubscribe(view, one.subscriberText, body),
  ];
}

const deliveries = (rows, view) => table(rows, one => `${one.provider} ${one.id}`, [
  { title: 'State', cell: one => [stateOf(one), h('div.soft', date(one.parkedAt ?? one.since))] },
  { title: 'Stream', cell: streamLink },
  { title: 'Subscriber', cell: one => key(one.subscriberText) },
  { title: 'Token', cell: one => one.token ? h('a.key', { href: href('streams', { provider: one.provider, id: one.id }) }, one.token) : '–' },
  { title: 'Last error', cell: one => [one.unreadableType && key(`Unreadable type: ${one.unreadableType}`), key(one.error)] },
  { title: '', cell: one => h('div.actions', actionsOf(one, view)) },
]);

const renderEvent = ({ delivery, publishedAt, events, requestContext, note, payload }, view) => [
  heading(delivery.parkedAt ? 'Dead letter' : 'Failing delivery', back(), actionsOf(delivery, view)),
  card(null, facts(
    ['State', stateOf(delivery)],
    ['Stream', streamLink(delivery)],
    ['Subscriber', key(delivery.subscriberText)],
    ['Token', key(delivery.token)],
    ['Published', date(publishedAt)],
    ['Failing since', date(delivery.since)],
    ['Attempts', number(delivery.attempts)],
    delivery.unreadableType && ['Unreadable type', key(delivery.unreadableType)])),
  card('Last error', h('p.padded', visible(delivery.error))),
  card(events ? 'Event' : 'Bytes, in Base64', [note && h('p.padded.soft', visible(note)), h('pre', events ? JSON.stringify(events, null, 2) : payload)]),
  Object.keys(requestContext ?? {}).length > 0 && card('Request context', h('pre', JSON.stringify(requestContext, null, 2))),
];

const renderStreams = ({ retained, next }, view) => [
  heading(`Streams of ${visible(view.parameters.list)}`, back(), refresh(view)),
  card(null, [
    retained.length === 0 ? empty('No stream has a retained event.') : table(retained, one => JSON.stringify([one.namespace, one.key]), [
      { title: 'Stream', cell: streamLink },
      { title: 'Queue', cell: one => number(one.queue), isNumber: true, isMinor: true },
      { title: 'Entries', cell: one => counted(one, 'entries'), isNumber: true },
      { title: 'Lag', cell: one => counted(one, 'lag'), isNumber: true },
    ]),
    cursorPager(view, retained.length, next),
  ]),
];

const renderStream = ({ subscriptions, entries, hasMore }, view) => [
  heading(h('span.key', visible(`${view.parameters.namespace ?? ''}/${view.parameters.key}`)), back(), refresh(view)),
  card('Subscriptions', subscriptions.length === 0 ? empty('The stream has no subscription.') : table(subscriptions, one => one.id, [
    { title: 'Subscriber', cell: one => key(one.subscriberText) },
    { title: 'Kind', cell: one => one.isImplicit ? 'Implicit' : 'Explicit' },
    { title: 'Lag', cell: one => counted(one, 'lag'), isNumber: true },
    { title: 'Id', cell: one => key(one.id), isMinor: true },
    { title: '', cell: one => !one.isImplicit && unsubscribe(view, one.subscriberText, { ...view.parameters, id: one.id }) },
  ])),
  card(hasMore ? `The latest ${number(entries.length)} entries` : 'Events', entries.length === 0 ? empty('The stream has no retained event.') : table(entries, one => one.number, [
    { title: 'Published', cell: one => [date(one.publishedAt), h('p.soft', `Number ${one.number}`)] },
    { title: 'Events', cell: one => h('div.wrap', one.events?.map(event => h('p', h('code', visible(JSON.stringify(event.Value))))) ?? visible(one.note)) },
  ])),
];

const lookUp = (queues, view) => h('form.filters', { onsubmit: event => { event.preventDefault(); view.go({ ...Object.fromEntries(new FormData(event.target)), after: null }); } },
  h('label', 'Provider', h('select', { name: 'provider' }, [...new Set(queues.map(queue => queue.provider))].map(name => h('option', { value: name }, visible(name))))),
  h('label', 'Namespace', h('input', { name: 'namespace' })),
  h('label.grow', 'Key', h('input', { name: 'key', required: true })),
  h('button', { style: 'align-self: end' }, 'Show'));

const renderAll = ({ queues, failing = [], letters = [], next, problem }, view) => [
  heading('Streams', 'The queues of Raft streams, and the events that their subscribers have not taken.', refresh(view)),
  problem && h('p.notice.bad', `Failing deliveries or dead letters may be missing: ${visible(problem)}`),
  failing.length > 0 && card('Failing deliveries', deliveries(failing, view)),
  (letters.length > 0 || view.parameters.after) && card('Dead letters', [deliveries(letters, view), cursorPager(view, letters.length, next)]),
  card('Queues', queues.length === 0 ? empty('This cluster keeps no streams in Raft, because it does not call AddRaftStreams.') : table(queues, queue => queue.group, [
    { title: 'Provider', cell: queue => visible(queue.provider) },
    { title: 'Queue', cell: queue => number(queue.queue), isNumber: true },
    { title: 'Entries', cell: known(queue => number(queue.entries)), isNumber: true, isMinor: true },
    { title: 'Size', cell: known(queue => `${bytes(queue.bytes)} of ${bytes(queue.maxBytes)}`), isNumber: true },
    { title: 'Lag', cell: known(queue => number(queue.lag)), isNumber: true },
    { title: 'Oldest undelivered', cell: known(queue => queue.lag === 0 ? '' : `${number(Math.round(queue.lagSeconds))} s`), isNumber: true },
    { title: 'Dropped', cell: known(queue => number(queue.dropped)), isNumber: true, isMinor: true },
    { title: 'Furthest behind', cell: laggingOf },
  ])),
  queues.length > 0 && card('Streams', lookUp(queues, view), [...new Set(queues.map(queue => queue.provider))].map(list =>
    h('a.button', { href: href('streams', { list }) }, `List those of ${visible(list)}`))),
];

export default {
  order: 76,
  path: 'streams',
  title: 'Streams',
  icon: 'M3 7h14l-3-3M3 12h18M3 17h14l-3 3',
  needsStates: true,
  // Each load wakes the queues' groups. Those with a lag are awake anyway.
  isManual: true,
  isChanging: ({ problem, queues, subscriptions }) => problem || (queues ?? subscriptions)?.some(one => one.problem || one.lag !== 0),
  load,
  render: (data, view) => (data.delivery ? renderEvent : data.subscriptions ? renderStream : data.retained ? renderStreams : renderAll)(data, view),
};
