// Shell scripts that make a tree with every kind of entry and attribute, and that print all of them.

export const treePrograms = ["rsync", "setfattr", "getfattr", "setfacl"];

export const makeTree = String.raw`
mkdir -p d/deep empty
echo one > d/file; ln d/file hard; echo two > d/deep/other; head -c 3000000 /dev/urandom > large
echo odd > "$(printf 'a b\n\377*')"; echo dash > ./--delete
ln -s /etc/passwd absolute; ln -s ../large d/relative; mkfifo fifo; mknod null c 1 3
truncate -s 64M sparse; echo middle | dd of=sparse bs=1M seek=20 conv=notrunc status=none
chown -h 1234:5678 . absolute d/deep large; chmod 4750 large; chmod 2750 .; chmod 1777 empty
setfattr -n user.colour -v blue . d/file; setfattr -n trusted.mark -v 1 d
setfacl -m u:77:r large; setfacl -d -m g:88:rx d/deep
touch -h -d '2001-02-03 04:05:06.123456789' . absolute d d/file large empty
`;

/** As a database makes it. restic skips sockets, so `makeTree` has none. */
export const makeSocket = `${process.execPath} -e 'net.createServer().listen("socket", () => process.exit())'; chmod 777 socket`;

export const printTree = String.raw`
export LC_ALL=C
find . -type d -printf '%p %y %m %U %G %T@\n' -o -printf '%p %y %m %U %G %T@ %n %s %l\n' | sort
find . -type f -print0 | sort -z | xargs -0r cksum
find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex
find . -type c -exec stat -c '%n %t %T' {} +
find . -type f -size +10M -printf '%p %k\n' | awk '{ print $1, ($2 < 1024 ? "has holes" : "is full") }'
`;
