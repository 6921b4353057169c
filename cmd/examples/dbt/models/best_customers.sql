{# A plain view: it stores nothing, and no materialized view reads it. #}
select name, spent, rank() over (order by spent desc) as place
from {{ ref('customer_value') }}
where orders > 0
