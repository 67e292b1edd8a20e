import { h } from '../dom.js';
import { get, groupRoute, post } from '../api.js';
import { bytes, capital, count, date, number } from '../format.js';
import { action, badge, card, confirm, empty, facts, heading, href, search, select, siloLink, table, tone } from '../parts.js';
import { groupColumns, groupSize, recentJobs, replicaRole } from '../tables.js';

const pageSize = 50;
const worstFirst = ['unavailable', 'unregistered', 'electing', 'under-replicated', 'moving', 'healthy'];

// The API lists groups by name, and sorting keeps that order among equals.
const orders = {
  id: () => 0,
  health: (left, right) => worstFirst.indexOf(left.health) - worstFirst.indexOf(right.health),
  leader: (left, right) => (left.leader ?? '').localeCompare(right.leader ?? ''),
  writes: (left, right) => right.writesPerSecond - left.writesPerSecond,
  reads: (left, right) => right.readsPerSecond - left.readsPerSecond,
  states: (left, right) => (right.states ?? 0) - (left.states ?? 0),
  bytes: (left, right) => right.bytes - left.bytes,
  lag: (left, right) => (right.lag ?? 0) - (left.lag ?? 0),
};

const routeOf = id => groupRoute({ family: id.slice(0, id.lastIndexOf('/')), index: Number(id.slice(id.lastIndexOf('/') + 1)) });
const dropRoute = group => `families/${encodeURIComponent(group.family)}/drop`;

async function load({ parameters: { id } }) {
  const route = id ? routeOf(id) : 'groups';
  const [jobs, found] = await Promise.all([get('jobs'), get(route)]);
  const recovery = found.health === 'unavailable' && await get('recovery-plans').catch(error => ({ plans: [{ group: id, description: error.message }] }));
  const drop = found.health === 'unregistered' && await get(dropRoute(found)).catch(error => ({ description: error.message }));
  return id ? { jobs, group: found, drop, plan: recovery.plans?.find(plan => plan.group === id) } : { jobs, ...found };
}

const verify = (view, route, name) => confirm(view, {
  title: `Verify ${name}?`,
  text: 'Each replica reads its whole state and computes a checksum, one group at a time. This adds load to the disks, and changes no data.',
  verb: 'Verify',
  run: () => post(route),
});

function renderList({ jobs, groups }, view) {
  const { find = '', health, silo, sort = 'health', page = 0 } = view.parameters;
  const matches = groups
    .filter(group => group.id.includes(find) && (!health || group.health === health) && (!silo || group.replicas.some(replica => replica.silo === silo)))
    .sort(orders[sort] ?? orders.id);
  const last = Math.max(0, Math.ceil(matches.length / pageSize) - 1);
  const current = Math.min(Math.max(0, Math.floor(Number(page)) || 0), last);
  const filter = name => value => view.set({ [name]: value, page: null });
  const byFamily = Map.groupBy(groups, group => group.family);
  return [
    heading('Groups', 'Each group stores a part of the data, and stays available while a majority of its replicas runs.',
      action(view, 'Verify all…', () => verify(view, 'verify', 'all groups'))),
    recentJobs(view, jobs),
    card(null, view.status.families.map(family => h('div.family',
      h('div', h('b', family.name), h('p.soft', `${count(family.groups.total, 'group')} × ${count(family.copies, 'replica')}, ${bytes((byFamily.get(family.name) ?? []).reduce((sum, group) => sum + group.bytes, 0))}`)),

      // The table below has the same for keyboards and screen readers.
      h('div.tiles', { 'aria-hidden': 'true' }, byFamily.get(family.name)?.map(group =>
        h(`a.${tone(group.health)}`, { href: href('groups', { id: group.id }), title: `${group.id}: ${group.health}`, tabindex: -1 })))))),
    card(null, [
      h('div.filters',
        search('Name', find, 'Part of a name', filter('find')),
        select('Health', health, [['', 'Any'], ...worstFirst.map(word => [word, capital(word)])], filter('health')),
        select('Replica on', silo, [['', 'Any silo'], ...view.status.silos.map(one => [one.name, one.name])], filter('silo'))),
      matches.length === 0 ? empty('No group matches.') : table(matches.slice(current * pageSize, (current + 1) * pageSize), group => group.id,
        groupColumns.map(column => ({ ...column, sort: column.name && (() => filter('sort')(column.name)), isSorted: column.name === sort }))),
      last > 0 && h('div.pager',
        h('span.soft', `${number(current * pageSize + 1)} to ${number(Math.min(matches.length, (current + 1) * pageSize))} of ${number(matches.length)}`),
        h('button', { type: 'button', disabled: current === 0, onclick: () => view.set({ page: current - 1 }) }, 'Previous'),
        h('button', { type: 'button', disabled: current === last, onclick: () => view.set({ page: current + 1 }) }, 'Next')),
    ]),
  ];
}

function replicaActions(view, group, replica, free) {
  const [route, { silo }] = [groupRoute(group), replica];
  const left = group.replicas.filter(one => !one.isLeaving).length - 1;
  const spare = group.replicas.filter(one => one !== replica && one.isWorking && !one.isLeaving).length - Math.floor(left / 2) - 1;
  return !replica.isLeaving && h('div.actions',
    replica.role === 'follower' && action(view, `Make ${silo} leader…`, () => confirm(view, {
      title: `Let ${silo} lead ${group.id}?`,
      text: 'Writes to the group pause for a moment. Leader balancing may move the leader again later.',
      verb: 'Transfer',
      run: () => post(`${route}/transfer`, { silo }),
    })),
    free.length > 0 && action(view, `Move from ${silo}…`, () => confirm(view, {
      title: `Move ${group.id} away from ${silo}?`,
      text: `The chosen silo receives a copy, and the copy on ${silo} is then deleted. The group stays available, and is pinned.`,
      fields: [{ name: 'to', label: 'Move to', choices: free }],
      verb: 'Move',
      run: values => post(`${route}/move`, { from: silo, ...values }),
    })),
    left > 0 && action(view, `Rebuild on ${silo}…`, () => confirm(view, {
      title: `Rebuild the replica of ${group.id} on ${silo}?`,
      text: `The copy on ${silo} is deleted, and ${silo} then receives a new one. Meanwhile the group has one copy fewer.`,
      fields: group.audit?.result === 'disputed' ? [{ name: 'from', label: 'Silo whose replica is right', choices: group.replicas.map(one => one.silo).filter(name => name !== silo) }] : [],
      phrase: silo,
      verb: 'Rebuild',
      isDangerous: true,
      run: values => post(`${route}/rebuild`, { silo, ...values }),
    }), 'risky'),
    left > 0 && action(view, `Remove from ${silo}…`, () => confirm(view, {
      title: `Remove the replica of ${group.id} from ${silo}?`,
      text: [
        `The copy on ${silo} is deleted. The group keeps ${count(left, 'replica')}, and is pinned.`,
        spare < 0 ? 'Warning: a majority of those replicas is not working now.' : `It then tolerates ${count(spare, 'further failure')}.`,
      ],
      phrase: group.id,
      verb: 'Remove',
      isDangerous: true,
      run: () => post(`${route}/remove-replica`, { silo }),
    }), 'risky'));
}

export const unpin = (view, id) => confirm(view, {
  title: `Unpin ${id}?`,
  text: 'The autopilot may then move its replicas, and adds or removes copies to match the configured replication factor.',
  verb: 'Unpin',
  run: () => post(`${routeOf(id)}/unpin`),
});

const recover = (view, group, plan) => confirm(view, {
  title: `Recover ${group.id}?`,
  text: [plan.description, 'All other replicas of the group are deleted, also on silos that return later. If you can start those silos again, do that instead.'],
  phrase: plan.confirmation,
  verb: 'Recover',
  isDangerous: true,
  run: () => post(`${groupRoute(group)}/recover`, { confirmation: plan.confirmation }),
});

const dropFamily = (view, group, drop) => confirm(view, {
  title: `Drop ${group.family}?`,
  text: [drop.description, `Its copies take ${bytes(drop.bytes)} together.`],
  phrase: group.family,
  verb: 'Drop',
  isDangerous: true,
  run: () => post(dropRoute(group), { confirmation: drop.confirmation }),
  then: () => { location.hash = href('groups'); },
});

function renderOne({ jobs, group, plan, drop }, view) {
  const route = groupRoute(group);
  const free = view.status.silos.filter(silo => silo.state === 'live' && silo.isHolder && !group.replicas.some(replica => replica.silo === silo.name)).map(silo => silo.name);
  return [
    heading(group.id, null,
      action(view, 'Verify…', () => verify(view, `${route}/verify`, group.id)),
      group.canSplit && action(view, 'Split…', () => confirm(view, {
        title: `Split ${group.id}?`,
        text: 'Half of its data moves to a new group on the same silos, while it keeps serving. Groups never merge again.',
        verb: 'Split',
        run: () => post(`${route}/split`),
      })),
      group.isPinned && action(view, 'Unpin…', () => unpin(view, group.id)),
      free.length > 0 && action(view, 'Add a replica…', () => confirm(view, {
        title: `Add a replica of ${group.id}?`,
        text: 'The chosen silo receives a copy, and votes once it has caught up. The group is then pinned.',
        fields: [{ name: 'silo', label: 'Silo', choices: free }],
        verb: 'Add',
        run: values => post(`${route}/add-replica`, values),
      }))),
    h('div', plan && card('Recovery', h('p.padded', plan.description), plan.confirmation && action(view, 'Recover…', () => recover(view, group, plan), 'risky'))),
    h('div', drop && card('Not registered', h('p.padded', drop.description), drop.confirmation && view.access.canReadStates && action(view, 'Drop…', () => dropFamily(view, group, drop), 'risky'))),
    recentJobs(view, jobs),
    card(null, facts(
      ['Health', badge(group.health)],
      ['Leader', group.leader ? siloLink(group.leader) : '–'],
      group.configured > 0 && ['Copies', `${number(group.replicas.filter(one => !one.isLeaving).length)}, of ${number(group.configured)} configured`],
      ['Term', number(group.term)],
      ['Committed index', number(group.committed)],
      ['Writes per second', number(group.writesPerSecond)],
      ['Reads per second', number(group.readsPerSecond)],
      group.states != null && ['States', number(group.states)],
      ['Size', groupSize(group)],
      group.counted && ['Counted', date(group.counted)],
      ['Placement', group.isPinned ? 'Pinned by hand' : 'Automatic'],
      ['Last audit', group.audit ? date(group.audit.time) : 'None yet'],
      group.audit && ['Audit result', badge(group.audit.result)])),
    h('div', group.audit?.detail && card('Audit', h('p.padded', `${capital(group.audit.detail)}.`))),
    card('Replicas', table(group.replicas, replica => replica.replica, [
      { title: 'Silo', cell: replica => h('b', siloLink(replica.silo)) },
      { title: 'Role', cell: replica => badge(replicaRole(replica)) },
      { title: 'Applied', cell: replica => replica.lag === null ? '–' : number(replica.applied), isNumber: true, isMinor: true },
      { title: 'Lag', cell: replica => number(replica.lag), isNumber: true },
      { title: 'State', cell: replica => h('div.wrap', replica.state), isMinor: true },
      view.access.canChange && { title: 'Actions', cell: replica => replicaActions(view, group, replica, free) },
    ])),
  ];
}

export default {
  order: 20,
  path: 'groups',
  title: 'Groups',
  icon: 'm12 3 9 5-9 5-9-5zM3 12.5l9 5 9-5M3 17l9 5 9-5',
  load,
  render: (data, view) => data.group ? renderOne(data, view) : renderList(data, view),
};
