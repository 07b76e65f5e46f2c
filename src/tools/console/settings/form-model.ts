// Describes the form of an S3 configuration document, and applies a user's edits to the document.
//
// Invariant: a form never rebuilds a document. It writes only the fields that the user changed into the
// stored tree, so elements that no field understands are saved as they were loaded.

import { elements, textIn, withElements, withTexts, xml, xmlText, type Xml } from '../xml.ts';

export type Control =
  | { readonly kind: 'text' | 'lines' | 'checkbox' }
  | { readonly kind: 'number'; readonly min: number }
  | { readonly kind: 'select'; readonly options: Readonly<Record<string, string>> };

/** The value of a checked checkbox. An unchecked one is empty. */
export const CHECKED = 'checked';

export interface Field {
  readonly label: string;
  readonly control: Control;
  readonly hint?: string;
  /** Absent: a checkbox takes a whole line, and another control half of one. */
  readonly width?: 'wide' | 'narrow';
  /** The elements that the field shows. */
  readonly paths: readonly string[];
  readonly read: (element: Xml) => string;
  readonly write: (element: Xml, value: string) => Xml;
  /** Whether the field applies, given the fields before it. Absent: always. */
  readonly applies?: (element: Xml) => boolean;
  /** Why the value cannot be saved, if the server would accept it or not say so. */
  readonly problemOf?: (value: string) => string | undefined;
  /** Whether the stored value cannot be changed. */
  readonly isFixed?: (element: Xml) => boolean;
}

/** The fields of one element: the document, or an item of its list. */
export interface Section {
  readonly fields: readonly Field[];
  /** Elements without effect, which are kept and not shown. */
  readonly ignored?: readonly string[];
  /** Why the element cannot be saved, if the server's message would not say so. */
  readonly problemOf?: (element: Xml) => string | undefined;
}

export interface ItemList extends Section {
  readonly path: string;
  /** The name of one item, in lower case. */
  readonly noun: string;
  readonly create: (others: readonly Xml[]) => Xml;
}

export interface SettingForm extends Section {
  readonly title: string;
  readonly subresource: string;
  /** The error code that means "not configured". Every other error is a failed load. */
  readonly absentCode?: string;
  /** The document to edit if none is stored. */
  readonly empty: Xml;
  /** A setting with a list is deleted when its last item is removed. */
  readonly list?: ItemList;
  /** Reply headers that belong to the setting and are sent back with it. */
  readonly keptHeaders?: readonly string[];
  /** The consequences that the user must confirm, as sentences. */
  readonly warningsOf?: (before: Xml, after: Xml) => readonly string[];
}

export type Edits = ReadonlyMap<Field, string>;

export function applyEdits({ fields }: Section, element: Xml, edits: Edits): Xml {
  return fields.reduce((edited, field) => {
    const value = edits.get(field);
    return value === undefined || field.applies?.(edited) === false ? edited : field.write(edited, value);
  }, element);
}

/** The children of an element that its form does not show. */
export function unknownParts(section: Section & Pick<SettingForm, 'list'>, element: Xml): readonly Xml[] {
  const { fields, ignored = [], list } = section;
  const known = [...fields.flatMap(({ paths }) => paths), ...ignored, ...(list ? [list.path] : [])];
  return known.reduce((rest, path) => withElements(rest, path, []), element).children;
}

/** The first reason why the document cannot be saved. */
export function problemIn(form: SettingForm, document: Xml): string | undefined {
  const { list } = form;
  const ofItems = (list ? elements(document, list.path) : []).flatMap((item, index) => {
    const problem = list && problemInSection(list, item);
    return problem === undefined ? [] : `${itemName(list?.noun ?? '', index)}: ${problem}`;
  });
  return problemInSection(form, document) ?? ofItems[0];
}

function problemInSection({ fields, problemOf }: Section, element: Xml): string | undefined {
  return fields.flatMap((field) => field.problemOf?.(field.read(element)) ?? [])[0] ?? problemOf?.(element);
}

export function itemName(noun: string, index: number): string {
  return `${noun.charAt(0).toUpperCase()}${noun.slice(1)} ${index + 1}`;
}

/** The elements at the path that `before` does not have in the same form. */
export function changedItems(before: Xml, after: Xml, path: string): readonly Xml[] {
  const stored = new Set(elements(before, path).map(xmlText));
  return elements(after, path).filter((item) => !stored.has(xmlText(item)));
}

/** An element whose text is the value. An empty value removes it. */
export function valueField(label: string, path: string, control: Control = { kind: 'text' }): Field {
  return {
    label,
    control,
    paths: [path],
    read: (element) => textIn(element, path),
    write: (element, value) => withTexts(element, path, value),
  };
}

/** An element with one of two texts. */
export function switchField(label: string, path: string, on = 'Enabled', off = 'Disabled'): Field {
  return {
    label,
    control: { kind: 'checkbox' },
    paths: [path],
    read: (element) => (textIn(element, path) === on ? CHECKED : ''),
    write: (element, value) => withTexts(element, path, value === CHECKED ? on : off),
  };
}

/** A repeated element, with one text on each line. */
export function linesField(label: string, path: string): Field {
  return {
    label,
    control: { kind: 'lines' },
    paths: [path],
    read: (element) => textsIn(element, path).join('\n'),
    write: (element, value) => withTexts(element, path, ...value.split('\n').map((line) => line.trim())),
  };
}

export function textsIn(element: Xml, path: string): readonly string[] {
  return elements(element, path).map(({ text }) => text);
}

/** The conditions of a lifecycle or replication rule: prefix, tags and sizes. */
export function conditionsOf(rule: Xml): readonly Xml[] {
  const filter = elements(rule, 'Filter').flatMap(({ children }) => children);
  const conditions = filter.flatMap((child) => (child.name === 'And' ? child.children : [child]));
  return [...elements(rule, 'Prefix'), ...conditions];
}

/** The key prefix of such a rule. S3 has three places for it, and the other conditions decide which. */
export const PREFIX_FIELD: Field = {
  label: 'Key prefix',
  hint: 'Empty: every key.',
  control: { kind: 'text' },
  paths: ['Prefix', 'Filter/Prefix', 'Filter/And/Prefix'],
  read: (rule) => conditionsOf(rule).find(({ name }) => name === 'Prefix')?.text ?? '',
  write: (rule, value) => {
    const prefix = xml('Prefix', value);
    if (elements(rule, 'Prefix').length > 0) return withElements(rule, 'Prefix', [prefix]);
    const others = conditionsOf(rule).filter(({ name }) => name !== 'Prefix');
    const all = value === '' ? others : [prefix, ...others];
    return withElements(rule, 'Filter', [xml('Filter', all.length > 1 ? [xml('And', all)] : all)]);
  },
};

/** An enabled rule for every key, with an id that no other rule has. */
export function newRule(others: readonly Xml[], ...more: readonly Xml[]): Xml {
  const ids = new Set(others.map((rule) => textIn(rule, 'ID')));
  let number = others.length + 1;
  while (ids.has(`rule-${number}`)) number += 1;
  return xml('Rule', [xml('ID', `rule-${number}`), xml('Status', 'Enabled'), xml('Filter'), ...more]);
}
