create table if not exists orders (number int);
create table if not exists reports (at timestamp default now());
create table if not exists migrations (release int);
\set release `cat /app/release`
insert into migrations values (:release);
