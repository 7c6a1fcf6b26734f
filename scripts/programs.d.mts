export const programs: Readonly<
  Record<string, { readonly debian?: string; readonly conda?: string; readonly only?: string }>
>;
export function findProgram(name: string): string | undefined;
export function missingPrograms(): string[];
export function whichAll(name: string): string[];
