# The chart's values for PostgreSQL.
required: postgres/global/pg_control
user: 26
port: 5432
probe: { httpGet: null, tcpSocket: { port: 5432 } }
command: |
  if [ ! -e "$PGDATA" ]; then
    initdb --auth trust --no-locale --no-sync
    echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
    echo 'CREATE TABLE writes (key text PRIMARY KEY)' | postgres --single postgres
  fi
  exec postgres -h '*' -k /tmp -c jit=off -c shared_buffers=16MB
env: { PGDATA: /data/postgres, PGHOST: /tmp }
