// Collects the files that a user drops on the page or selects. Files inside folders keep their relative
// paths.

export interface NamedFile {
  readonly path: string;
  readonly file: File;
}

export function chosenFiles(input: HTMLInputElement): readonly NamedFile[] {
  return [...(input.files ?? [])].map((file) => ({ path: file.name, file }));
}

export async function droppedFiles(data: DataTransfer | null): Promise<readonly NamedFile[]> {
  // The entries and files are accessible only during the event.
  const items = [...(data?.items ?? [])].map((item) => ({
    entry: item.webkitGetAsEntry(),
    file: item.getAsFile(),
  }));
  const found = items.map(async ({ entry, file }): Promise<readonly NamedFile[]> => {
    if (entry?.isDirectory === true) return filesBelow(entry as FileSystemDirectoryEntry);
    return file === null ? [] : [{ path: file.name, file }];
  });
  return (await Promise.all(found)).flat();
}

async function filesBelow(folder: FileSystemDirectoryEntry): Promise<readonly NamedFile[]> {
  const reader = folder.createReader();
  const found: NamedFile[] = [];
  for (;;) {
    // `readEntries` returns one batch at a time, and an empty one at the end.
    const entries = await new Promise<FileSystemEntry[]>((resolve, reject) =>
      reader.readEntries(resolve, reject),
    );
    if (entries.length === 0) return found;
    for (const entry of entries)
      if (entry.isDirectory) found.push(...(await filesBelow(entry as FileSystemDirectoryEntry)));
      else found.push({ path: entry.fullPath.slice(1), file: await fileOf(entry as FileSystemFileEntry) });
  }
}

function fileOf(entry: FileSystemFileEntry): Promise<File> {
  return new Promise((resolve, reject) => entry.file(resolve, reject));
}
