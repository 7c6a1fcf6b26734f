// Recognizes Git LFS pointers, and words the errors for them and for empty submodules, whose content was never fetched.

const lfsPointer =
  /^version https:\/\/git-lfs\.github\.com\/spec\/v1\r?\n(ext-.*\r?\n)*oid sha256:[0-9a-f]{64}\r?\nsize \d+\s*$/;
export const lfsPointerBytesMax = 1024;

export function isLfsPointer(content: Buffer): boolean {
  return content.length < lfsPointerBytesMax && lfsPointer.test(content.toString());
}

export function emptySubmoduleText(paths: string): string {
  return `the Git submodule at ${paths} is not checked out. Run 'git submodule update --init --recursive'. In CI, set 'submodules: recursive' for actions/checkout, or GIT_SUBMODULE_STRATEGY=recursive on GitLab`;
}

export function lfsPointerText(paths: string): string {
  return `the checkout has a Git LFS pointer instead of the content of ${paths}. Run 'git lfs pull'. In CI, set 'lfs: true' for actions/checkout, or unset GIT_LFS_SKIP_SMUDGE on GitLab`;
}
