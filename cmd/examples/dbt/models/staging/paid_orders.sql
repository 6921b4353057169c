select id as order_id, customer_id, total, placed
from {{ source('app', 'orders') }}
where status = 'paid'
