select region from {{ ref('revenue') }} where amount > 1
