// One protocol on the page: its captions, network, diagram and events. Also the legend of their symbols.

const SIGNS = { ask: '?', yes: '✓', no: '✗', beat: '♥' };
const ROLES = {
  leader: '★', 'pre-candidate': '?', candidate: '!', down: '✕', frozen: '❄', waiting: '…', locked: '…', committed: '✓', aborted: '✗',
};
/** With more nodes, there is no space for labels and links. */
const MANY = 9;

/** Places the nodes on an ellipse. All links and messages are inside it, so the labels go outside. */
function layout(size) {
  const [width, height, radius, rx, ry, cy] = size > MANY ? [400, 370, 15, 176, 162, 185] : [520, 262, 22, 112, 88, 144];
  const angles = Array.from({ length: size }, (_, nth) => 2 * Math.PI * nth / size);
  // Avoids nodes at both the top and the bottom, whose labels need height.
  if (size % 2 === 0 && size <= MANY) angles.forEach((angle, nth) => { angles[nth] = angle - Math.PI / size; });
  const places = angles.map(angle => [width / 2 + rx * Math.sin(angle), cy - ry * Math.cos(angle)]);
  return { width, height, radius, angles, places };
}

function drawMessage({ kind, values = '', is_lost }) {
  const sign = (values.length > 5 ? `${values.split(' ')[0]}…` : values) || SIGNS[kind] || '·';
  const half = kind === 'beat' ? 8 : 10, wide = Math.max(half, 3 + 4.5 * sign.length);
  const rx = kind === 'data' || kind === 'no' ? 0 : half;
  return draw('g', { class: `mail ${kind} ${is_lost ? 'lost' : ''}` },
    draw('rect', { x: -wide, y: -half, width: 2 * wide, height: 2 * half, rx }), text(0, 1, sign));
}

class Stage {
  constructor(nth) {
    const { title, promise, figure, nodes } = films[nth], size = nodes.length;
    Object.assign(this, { nth, size, mail: new Map(), links: [], nodes: [], ...layout(size) });
    const svg = draw('svg', {
      viewBox: `0 0 ${this.width} ${this.height}`, class: size > MANY ? 'many' : '', role: 'group', 'aria-label': `${title}. Nodes:`,
    });
    const layer = () => svg.appendChild(draw('g', { 'aria-hidden': true }));
    this.sides = layer();
    const lines = layer();
    for (let a = 1; a <= size; a++) for (let b = a + 1; b <= size; b++) lines.append(this.link(a, b));
    for (let id = 1; id <= size; id++) svg.append(this.node(id));
    this.flying = layer();
    if (size > MANY) lines.after(this.flying); // messages between neighbours would hide their names
    this.caption = write('p', { className: 'caption' });
    this.status = write('p', { className: 'status' });
    this.figure = write('div', { className: 'figure', hidden: !figure });
    this.list = write('ol', { className: 'events', tabIndex: 0, ariaLabel: 'Events, latest first' });
    const kind = !figure ? 'plain' : figure.kind === 'logs' ? '' : `diagram ${figure.kind}`;
    this.section = write('section', { className: films.length === 1 ? 'alone' : '' },
      write('h2', {}, title), write('p', { className: 'promise' }, promise), this.caption, this.status,
      write('div', { className: `views ${kind}` }, write('div', { className: 'network' }, svg), this.figure, this.list));
  }

  link(a, b) {
    const [[x1, y1], [x2, y2]] = [this.places[a - 1], this.places[b - 1]];
    const group = draw('g', {}, line(x1, y1, x2, y2, 'link'), text((x1 + x2) / 2, (y1 + y2) / 2, '✕', 'cross'),
      line(x1, y1, x2, y2, 'hit'), draw('title', {}, 'Click to cut or restore this link'));
    group.addEventListener('click', () => toggle(pair(a, b)));
    this.links.push([a, b, group]);
    return group;
  }

  node(id) {
    const [[x, y], r] = [this.places[id - 1], this.radius];
    const timer = draw('circle', { r: r + 5, class: 'timer', pathLength: 100, transform: 'rotate(-90)' });
    const [name, sign, labels, title] = [text(0, 0, `n${id}`, 'name'), text(0, 12, '', 'sign'), draw('g', {}), draw('title', {})];
    const group = draw('g', { transform: `translate(${x} ${y})`, role: 'button' },
      draw('circle', { r: r + (this.size > MANY ? 6 : 10), class: 'halo' }), draw('circle', { r, class: 'body' }), timer, name, sign, labels, title);
    group.addEventListener('click', () => choose(id));
    this.nodes.push({ group, timer, name, sign, labels, title });
    return group;
  }

  /** `stop` is the event at which playback has paused, if any. */
  show(cut, stop) {
    const film = films[this.nth], parts = sides(cut);
    this.showLinks(cut, parts);
    this.showEvents(film.news, stop);
    const [, ruling] = current(film.rulings) ?? [];
    this.status.textContent = ruling ? `The history is ${ruling.holds}. ${ruling.proof}` : '';
    this.status.classList.toggle('bad', Boolean(ruling?.holds.startsWith('not')));
    this.nodes.forEach((node, index) => this.showNode(node, index + 1, film.nodes[index]));
    this.showMail(film.mail);
    // An unchanged diagram keeps its elements, and with them its tooltips.
    const figure = film.figure && FIGURES[film.figure.kind](film);
    if (figure && !figure.isEqualNode(this.figure.firstChild)) this.figure.replaceChildren(figure);
  }

  showLinks(cut, parts) {
    const key = `${[...cut]} ${chosen}`;
    if (key === this.linksKey) return;
    this.linksKey = key;
    for (const [a, b, group] of this.links) {
      const isCut = cut.has(pair(a, b)), isAcross = !parts.some(side => side.includes(a) && side.includes(b));
      const isFar = this.size > MANY && (!isCut || isAcross || ![a, b].includes(chosen));
      group.setAttribute('class', `${isCut ? 'cut' : ''} ${isAcross ? 'across' : ''} ${isFar ? 'far' : ''}`);
    }
    this.sides.replaceChildren(...(parts.length > 1 ? parts : []).map(side => {
      const name = 2 * side.length > this.size ? 'majority' : 'minority';
      const d = `M${[side[0], ...side].map(id => this.places[id - 1]).join('L')}Z`;
      return draw('path', { d, class: `side ${name}`, 'stroke-width': 2 * this.radius + 18 }, draw('title', {}, `The ${name} side`));
    }));
  }

  showNode(node, id, track) {
    const look = lookOf(track);
    const kept = look.role === 'frozen' && stateOf(track).role === 'updated' ? 'updated' : '';
    node.group.setAttribute('class', `node ${look.role} ${kept} ${id === chosen ? 'chosen' : ''} ${id === this.about ? 'said' : ''}`);
    node.group.setAttribute('aria-pressed', id === chosen);
    node.group.setAttribute('tabindex', id === chosen ? 0 : -1);
    const [from, due] = current(track.timers) ?? [0, 0];
    const left = due > now * 1000 ? (due - now * 1000) / (due - from) : 0;
    node.timer.setAttribute('stroke-dasharray', `${100 * left} 100`);
    if (node.look === look) return;
    node.look = look;
    const words = [look.role === 'peer' ? '' : look.role, look.caption].filter(Boolean);
    node.title.textContent = [`n${id}`, ...words].join(', ');
    node.group.setAttribute('aria-label', node.title.textContent);
    if (this.size > MANY) return;
    node.sign.textContent = ROLES[look.role] ?? '';
    node.name.setAttribute('y', look.role in ROLES ? -4 : 0);
    const [right, up] = [Math.sin(this.angles[id - 1]), Math.cos(this.angles[id - 1])], gap = this.radius + 13;
    const label = (words, nth, { length }) => {
      const made = text(Math.sign(right) * gap, 18 * (nth - (length - 1) / 2) - 10 * up, words, `label ${right > 0 ? 'start' : 'end'}`);
      if (words.length > 13) Object.entries({ textLength: 112, lengthAdjust: 'spacingAndGlyphs' }).forEach(entry => made.setAttribute(...entry));
      return made;
    };
    const isAtSide = Math.abs(right) > .1;
    node.labels.replaceChildren(...isAtSide ? words.map(label) : [text(0, -up * (gap + 8), words.join(', '), 'label')]);
  }

  showMail(mail) {
    const time = now * 1000;
    const flying = new Set(mail.filter(({ sent, arrives, from, to }) => sent <= time && time < arrives && from !== to));
    for (const [message, group] of this.mail) if (!flying.has(message)) { group.remove(); this.mail.delete(message); }
    for (const message of flying) {
      if (!this.mail.has(message)) this.mail.set(message, this.flying.appendChild(this.message(message)));
      const [[x1, y1], [x2, y2]] = [this.places[message.from - 1], this.places[message.to - 1]];
      const length = Math.hypot(x2 - x1, y2 - y1), progress = (time - message.sent) / (message.arrives - message.sent);
      const edge = Math.min(this.radius + 16, length / 2);
      const at = (edge + (length - 2 * edge) * (message.is_lost ? Math.min(progress, .5) : progress)) / length;
      // Each direction keeps to its right.
      const [x, y] = [x1 + (x2 - x1) * at - (y2 - y1) / length * 6, y1 + (y2 - y1) * at + (x2 - x1) / length * 6];
      const group = this.mail.get(message), scale = this.size > MANY ? .7 : 1;
      group.setAttribute('transform', `translate(${x} ${y}) scale(${scale})`);
      group.querySelector('.trail')?.setAttribute('d', `M0 0L${(x1 - x) / scale} ${(y1 - y) / scale}`);
      group.setAttribute('opacity', message.is_lost && progress > .5 ? 2 - 2 * progress : 1);
    }
  }

  message(message) {
    const group = drawMessage(message), description = `n${message.from} to n${message.to}: ${message.text}`;
    group.append(draw('title', {}, description));
    // Without links, only a trail shows who sent it.
    if (this.size > MANY && message.kind === 'data') group.prepend(draw('path', { class: 'trail' }));
    group.addEventListener('pointerdown', () => { pause(); setNote(description, 'key'); });
    return group;
  }

  showEvents(news, stop) {
    const count = news.findLastIndex(({ at }) => at <= now * 1000) + 1;
    if (count === this.count && news === this.news && stop === this.stop) return;
    Object.assign(this, { count, news, stop });
    const past = news.slice(0, count);
    const last = past.includes(stop) ? stop : past.findLast(({ kind }) => kind !== 'small');
    if (last && last.text !== this.caption.textContent) announce(last.text);
    this.about = last?.node;
    this.caption.textContent = last?.text ?? '';
    this.caption.className = `caption ${last?.kind ?? ''}`;
    this.list.replaceChildren(...past.slice(-60).reverse().map(({ at, kind, text }) => {
      const item = write('li', { className: kind }, write('time', {}, `${Math.floor(at / 1000)}`), text);
      item.addEventListener('click', () => jump(after(at)));
      return item;
    }));
  }
}

function drawLegend() {
  const fill = (id, entries) => $(id).append(...entries.map(([symbol, meaning]) =>
    write('li', {}, draw('svg', { viewBox: '-20 -20 40 40', 'aria-hidden': true }, symbol), meaning)));
  const group = (style, ...children) => draw('g', { class: style }, ...children);
  const node = (role, ...more) => group(role, draw('circle', { r: 18, class: 'halo' }), draw('circle', { r: 12, class: 'body' }),
    text(0, 0, ROLES[role] ?? '', 'sign'), ...more);
  const timer = role => node(role, draw('circle', { r: 16, class: 'timer', 'stroke-dasharray': '70 100', transform: 'rotate(-90)' }));
  const cell = (safety, name) => group(`cell ${safety}`, draw('rect', { x: -13, y: -11, width: 26, height: 22, rx: 3 }), text(0, 0, name));
  const mark = step => group(`mark ${step}`, draw('circle', { r: 11 }), text(0, 0, 'A'));
  const side = name => draw('circle', { r: 16, class: `side ${name}` });
  fill('node-symbols', [
    [timer('follower'), 'Follower, with its election timeout'], [timer('peer'), 'Any other timer'],
    [node('pre-candidate'), 'Pre-candidate, in a pre-vote'], [node('candidate'), 'Candidate'], [node('leader'), 'Leader'],
    [node('down'), 'Crashed'], [node('frozen'), 'Frozen'],
    [node('waiting'), 'Waits for a decision; if filled, with locks'],
    [node('committed'), 'Committed; in gossip, has the update'], [node('aborted'), 'Aborted'],
    [node('said'), 'Subject of the caption'], [group('chosen', text(0, 0, 'n1', 'name')), 'Selected: the buttons act on it'],
  ]);
  fill('message-symbols', [
    [drawMessage({ kind: 'ask' }), 'Request'], [drawMessage({ kind: 'yes' }), 'Vote, acknowledgement or commit'],
    [drawMessage({ kind: 'no' }), 'Rejection or abort'], [drawMessage({ kind: 'beat' }), 'Heartbeat or background traffic'],
    [drawMessage({ kind: 'data', values: 'A' }), 'Carries the value A'], [drawMessage({ kind: 'ask', is_lost: true }), 'Will be lost'],
    [group('cut', line(-20, 0, 20, 0, 'link'), text(0, 0, '✕', 'cross')), 'Cut link'],
    [side('majority'), 'Majority side of a partition'], [side('minority'), 'Side without a majority'],
    [draw('path', { d: 'M-7 -6h14l-7 12Z', fill: 'var(--orange)' }), 'Timeline: a request or fault'],
    [draw('path', { d: 'M-3 -9h6v18h-6Z', fill: 'var(--blue)' }), 'Timeline: a key moment (grey: an event)'],
  ]);
  fill('figure-symbols', [
    ...Object.entries(SAFETY).map(([safety, meaning]) => [cell(safety, 'A'), `Log entry, ${meaning}`]),
    [cell('disk', 't2'), 'No-op entry of term 2 (– in Paxos)'],
    [text(0, 0, '2.4'), 'Paxos ballot: round 2, proposed by n4'],
    [draw('circle', { r: 6, fill: colour(1) }), 'Virtual node, in its cache’s colour'],
    [group('', draw('rect', { x: -10, y: -10, width: 20, height: 20, rx: 3, fill: colour(1) }), text(0, 0, 'A', 'inverse')), 'Key, in its owner’s colour'],
    [draw('path', { d: 'M-16 0H16', class: 'arc moved', stroke: colour(1) }), 'Arc that has changed owner'],
    [mark('post'), 'Posted; [1,0,0] counts the posts of n1, n2, n3'], [mark('hold'), 'Held back until its causes arrive'],
    [mark('deliver'), 'Delivered'], [line(-18, 0, 18, 0, 'threshold'), 'Threshold of φ'],
  ]);
}
