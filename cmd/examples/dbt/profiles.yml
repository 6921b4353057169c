store:
  target: millstream
  outputs:
    millstream: # a node of `millstream dev`, which asks for no password
      type: postgres
      host: 127.0.0.1
      port: 15432
      user: analyst
      password: unused
      dbname: store
      schema: analytics
      threads: 4
    postgres: # the captured database itself, for comparison
      type: postgres
      host: "{{ env_var('PGHOST') }}"
      port: "{{ env_var('PGPORT') | int }}"
      user: "{{ env_var('PGUSER') }}"
      password: "{{ env_var('PGPASSWORD') }}"
      dbname: store
      schema: analytics
      threads: 4
