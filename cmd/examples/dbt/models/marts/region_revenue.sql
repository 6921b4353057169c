select region, count(*) as customers, sum(spent) as revenue
from {{ ref('customer_value') }}
join {{ ref('countries') }} using (country)
group by region
