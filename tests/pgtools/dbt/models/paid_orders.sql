select customer, line, amount from {{ source('shop', 'orders') }} where paid
