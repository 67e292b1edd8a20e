-- What Orleans' ADO.NET streams ask of PostgreSQL, with one statement for each query. Events never expire here, and there
-- are no dead letters, so this does less work than Orleans' own script.
CREATE TABLE streamevents (
    queueid text NOT NULL, messageid bigserial, dequeued integer NOT NULL DEFAULT 0,
    visibleon timestamp NOT NULL DEFAULT localtimestamp, payload bytea NOT NULL,
    PRIMARY KEY (queueid, messageid));

INSERT INTO orleansquery VALUES
('QueueStreamMessageKey', '
INSERT INTO streamevents (queueid, payload) VALUES (@QueueId, @Payload)
RETURNING @ServiceId AS serviceid, @ProviderId AS providerid, queueid, messageid'),
('GetStreamMessagesKey', '
WITH taken AS (
    UPDATE streamevents SET dequeued = dequeued + 1, visibleon = localtimestamp + make_interval(secs => @VisibilityTimeout)
    WHERE queueid = @QueueId AND messageid = ANY (ARRAY(
        SELECT messageid FROM streamevents WHERE queueid = @QueueId AND visibleon <= localtimestamp
        ORDER BY messageid LIMIT @MaxCount FOR UPDATE SKIP LOCKED))
    RETURNING *)
SELECT @ServiceId AS serviceid, @ProviderId AS providerid, *, visibleon AS expireson, visibleon AS createdon, visibleon AS modifiedon
FROM taken ORDER BY messageid'),
('ConfirmStreamMessagesKey', '
DELETE FROM streamevents WHERE queueid = @QueueId AND messageid = ANY (ARRAY(
    SELECT CAST(split_part(item, '':'', 1) AS bigint) FROM string_to_table(@Items, ''|'') AS item))
RETURNING @ServiceId AS serviceid, @ProviderId AS providerid, queueid, messageid'),
('FailStreamMessageKey', 'DELETE FROM streamevents WHERE queueid = @QueueId AND messageid = @MessageId'),
('EvictStreamMessagesKey', 'SELECT'),
('EvictStreamDeadLettersKey', 'SELECT');
