models:
  - name: customer_value
    description: Each customer, with the paid orders.
    columns:
      - name: customer_id
        data_tests: [unique, not_null]
      - name: country
        data_tests:
          - relationships:
              arguments: { to: "ref('countries')", field: country }
  - name: region_revenue
    description: The customers and the revenue of each region.
    columns:
      - name: region
        data_tests:
          - accepted_values:
              arguments: { values: [Africa, Asia, Europe] }
