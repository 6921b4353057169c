sources:
  - name: app
    description: The tables that the connector captures, under the schema that they have in PostgreSQL.
    tables:
      - name: customers
      - name: orders
