-- A card that is tried more than three times in five minutes.
CREATE STREAM possible_fraud AS SELECT card_number, count(*) FROM authorization_attempts
  WINDOW TUMBLING (SIZE 5 MINUTE) GROUP BY card_number HAVING count(*) > 3;
