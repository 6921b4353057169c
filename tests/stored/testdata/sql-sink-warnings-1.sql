CREATE TABLE millstream_offsets (id VARCHAR(32) PRIMARY KEY, connector TEXT, topic TEXT, topic_partition INTEGER, reading VARCHAR(64),
  life VARCHAR(32), next_offset BIGINT);
INSERT INTO millstream_offsets VALUES
  ('4b09635411ceb6df1f60531aa9e22986', 'test', 'a row lacks a value', -1,
    'd5d152e622f5c6557263cb4cfe1d285f', '95750f5f2370d9f05d6d3394611c1a05', 1),
  ('2bee49bed73bd317eb762a4fa6e13263', 'test', 'a change has found no row', -1,
    'd5d152e622f5c6557263cb4cfe1d285f', '95750f5f2370d9f05d6d3394611c1a05', 1),
  ('e2bcf173c2fc691d6ddb293e9dbda8ab', 'test', 'this warning has ended', -1,
    'd5d152e622f5c6557263cb4cfe1d285f', '95750f5f2370d9f05d6d3394611c1a05', 0)
