{# It reads no view, which each run would drop with CASCADE, so the second run finds it and refreshes it. #}
{{ config(materialized='materialized_view') }}
select customer, sum(amount) as amount from {{ source('shop', 'orders') }} group by customer
