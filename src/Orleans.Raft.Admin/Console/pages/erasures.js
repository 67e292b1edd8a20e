import { h } from '../dom.js';
import { get, post } from '../api.js';
import { date, visible } from '../format.js';
import { action, badge, card, confirm, cursorPager, empty, facts, followJob, heading, href, table } from '../parts.js';

/** The ways to name the grains of an erasure. */
export const forms = {
  shown: { title: 'Erase this grain?', fields: [] },
  grain: { title: 'Erase one grain?', fields: [{ name: 'type', label: 'Grain type' }, { name: 'programKey', label: 'Key in the program' }] },
  prefix: {
    title: 'Erase the grains with a key prefix?',
    fields: [
      { name: 'prefix', label: 'Key starts with', placeholder: 'tenant-7/' },
      { name: 'keepTypes', label: 'Grain types to keep (optional)', placeholder: 'invoice payment' },
      { name: 'onlyTypes', label: 'Or the only grain types to erase (optional)' },
    ],
  },
};

const lines = words => words?.trim().split(/,?\s+|,(?![^[]*\])/).join('\n');

// Returns the erasure's id, which its job has as soon as the cluster has recorded it.
async function begin(values) {
  const job = await followJob(await post('erasures', values), now => now.result);
  if (!job.result) {
    throw new Error(job.message);
  }
  return job.result.id;
}

/** The first step only counts, and the second asks with these counts. It leads to the receipt. */
export function erase(view, { title, fields }, given = {}) {
  let choice, plan, id;
  confirm(view, {
    title,
    text: 'The next step shows what would be deleted, and asks before it erases.',
    fields: [
      ...fields,
      { name: 'streams', label: 'A stream to erase too (optional)', placeholder: 'PROVIDER/NAMESPACE/KEY' },
      { name: 'note', label: 'A note for the receipt, without personal data (optional)', placeholder: 'Ticket 4711' },
    ],
    verb: 'Search',
    onlyReads: true,
    run: async values => {
      choice = { ...given, ...values, keepTypes: lines(values.keepTypes), onlyTypes: lines(values.onlyTypes) };
      plan = await post('erasures/plan', choice);
      return { message: 'Nothing has been erased yet.' };
    },
    then: () => confirm(view, {
      title: 'Erase for good?',
      text: [visible(plan.description), 'It can’t be canceled once it has begun. Each silo rewrites its files.'],
      phrase: 'erase',
      verb: 'Erase',
      isDangerous: true,
      run: async () => {
        // Not the plan's word: a silo that does not know of types must reject this one.
        id = await begin({ ...choice, confirmation: choice.keepTypes || choice.onlyTypes ? 'erase-types' : 'erase' });
        return { message: 'The erasure has begun.' };
      },
      then: () => { location.hash = href('erasures', { id }); },
    }),
  });
}

const stateOf = erasure => erasure.receipt ? date(erasure.receipt.completed) : badge('running');

const remnants = (title, rows) => rows.length > 0 && card(title, table(rows, row => row.place, [
  { title: 'Place', cell: row => h('div.wrap', row.place) },
  { title: 'Until', cell: row => row.until ? date(row.until) : 'No set time' },
]));

const renderOne = erasure => [
  heading(erasure.receipt ? 'Receipt of an erasure' : 'A running erasure', erasure.message),
  card(null, facts(['Id', h('code', erasure.id)], ['Completed', stateOf(erasure)], ['Note', visible(erasure.note ?? '–')])),
  erasure.receipt && [remnants('Keys that remain', erasure.receipt.keys), remnants('Backups that still have the data', erasure.receipt.backups)],
].flat();

const renderList = ({ erasures, next }, view) => [
  heading('Erasures', 'The running erasures, and the receipts of all others. None names a key.',
    h('button', { type: 'button', onclick: view.refresh }, 'Refresh'),
    action(view, 'Erase a grain…', () => erase(view, forms.grain), 'risky'),
    action(view, 'Erase by prefix…', () => erase(view, forms.prefix), 'risky')),
  card(null, [
    erasures.length === 0 ? empty('Nothing has been erased.') : table(erasures, erasure => erasure.id, [
      { title: 'Erasure', cell: erasure => h('div.wrap', h('a', { href: href('erasures', { id: erasure.id }) }, visible(erasure.note ?? erasure.id)), h('p.soft', erasure.message)) },
      { title: 'Completed', cell: stateOf },
    ]),
    cursorPager(view, erasures.length, next),
  ]),
];

export default {
  order: 65,
  path: 'erasures',
  title: 'Erasures',
  icon: 'M4 7h16M9 7V4h6v3M6 7l1 14h10l1-14M10 11v6M14 11v6',
  isManual: true,
  isChanging: ({ erasures }) => erasures.some(erasure => !erasure.receipt),
  load: ({ parameters: { id, after } }) => get('erasures', { id, after, limit: 50 }),
  render: (data, view) => view.parameters.id ? renderOne(data.erasures[0]) : renderList(data, view),
};
