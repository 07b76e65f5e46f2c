// Builds DOM elements. Strings always become text nodes: no code in the console parses them as HTML, which
// prevents cross-site scripting.

type Handler = (event: Event) => void;
export type Child = Node | string | undefined | readonly Child[];
/** Attributes, and handlers by the name of their event. `true` is an attribute without a value. */
export type Props = Readonly<Record<string, string | boolean | Handler | undefined>>;

export function h<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  props: Props = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[Tag] {
  return filled(document.createElement(tag), props, children);
}

const SVG = 'http://www.w3.org/2000/svg';

export function svg<Tag extends keyof SVGElementTagNameMap>(
  tag: Tag,
  props: Props = {},
  ...children: readonly Child[]
): SVGElementTagNameMap[Tag] {
  return filled(document.createElementNS(SVG, tag), props, children);
}

/** Replaces the children of an element. */
export function fill(element: Element, ...children: readonly Child[]): void {
  element.replaceChildren(...flat(children));
}

/** Like `fill`, but does nothing if the children are equal, which preserves the focus and selected text. */
export function update(element: Element, ...children: readonly Child[]): void {
  const next = element.cloneNode() as Element;
  fill(next, children);
  if (!next.isEqualNode(element)) element.replaceChildren(...next.childNodes);
}

/** Makes these elements the children. One that is in the right order already is not moved. */
export function arrange(parent: Element, children: readonly Element[]): void {
  const wanted = new Set(children);
  for (const child of [...parent.children]) if (!wanted.has(child)) child.remove();
  let next = parent.firstElementChild;
  for (const child of children) {
    if (child === next) next = next.nextElementSibling;
    else parent.insertBefore(child, next);
  }
}

export function button(label: string, onClick: () => void, props: Props = {}): HTMLButtonElement {
  return h('button', { type: 'button', click: onClick, ...props }, label);
}

function filled<E extends Element>(element: E, props: Props, children: readonly Child[]): E {
  for (const [name, value] of Object.entries(props)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else if (typeof value === 'string') element.setAttribute(name, value);
    else if (value === true) element.setAttribute(name, '');
  }
  element.append(...flat(children));
  return element;
}

function flat(children: readonly Child[]): readonly (Node | string)[] {
  return children.flatMap((child): readonly (Node | string)[] => {
    if (child === undefined) return [];
    return typeof child === 'string' || child instanceof Node ? [child] : flat(child);
  });
}
