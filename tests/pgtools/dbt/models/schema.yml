sources:
  - name: shop
    schema: public
    tables:
      - name: orders
models:
  - name: paid_orders
    description: Orders that are paid.
    config:
      persist_docs: { relation: true, columns: true }
    columns:
      - name: customer
        description: Who has ordered.
        data_tests: [not_null]
  - name: revenue
    columns:
      - name: region
        data_tests: [unique, not_null]
