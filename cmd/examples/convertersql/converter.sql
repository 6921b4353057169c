CREATE STREAM orders (id BIGINT, item VARCHAR, note VARCHAR) WITH (PARTITIONS = 1, VALUE_FORMAT = 'JSON');

-- This is the converter. It registers the subject orders_avro-value, with a field for each column.
CREATE STREAM orders_avro WITH (VALUE_FORMAT = 'AVRO') AS SELECT * FROM orders;

INSERT INTO orders (id, item, note) VALUES (1, 'tea', 'a gift'), (2, 'cups', NULL);
