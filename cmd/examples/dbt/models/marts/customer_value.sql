select c.id as customer_id, c.name, c.country, count(o.order_id) as orders, coalesce(sum(o.total), 0.00) as spent, max(o.placed) as latest
from {{ source('app', 'customers') }} c
left join {{ ref('paid_orders') }} o on o.customer_id = c.id
group by c.id, c.name, c.country
