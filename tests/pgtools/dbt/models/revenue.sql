{{ config(materialized='materialized_view') }}
select region, count(*) as orders, sum(amount) as amount
from {{ ref('paid_orders') }} join {{ ref('regions') }} using (customer)
group by region
