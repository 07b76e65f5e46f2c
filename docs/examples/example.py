"""Stores, reads and lists an object with plain nats-py.

docs/guide/nats-clients.md says how to run it.
"""

import asyncio
import base64
import json
import os
import ssl
import sys

import nats

BUCKET, KEY = "examples", "python/hello.txt"


class S3Error(Exception):
    def __init__(self, document):
        super().__init__(f"{document['Code']}: {document['Message']}")
        self.code = document["Code"]


async def connect():
    """Uses the variables that `predastore client-key` prints."""
    if "NATS_NKEY" not in os.environ:
        sys.exit('NATS_NKEY is not set. Run: eval "$(predastore client-key client.nk)"')
    ca_file = os.environ.get("NATS_CA")
    return await nats.connect(
        os.environ["NATS_URL"].split(","),
        nkeys_seed=os.environ["NATS_NKEY"],
        inbox_prefix=os.environ["NATS_INBOX_PREFIX"],
        tls=ssl.create_default_context(cafile=ca_file) if ca_file else None,
    )


async def call(connection, operation, **parameters):
    """Runs any S3 operation. Conditions such as IfNoneMatch are parameters too, not headers."""
    reply = await connection.request(
        f"s3.{operation.lower()}",
        json.dumps(parameters).encode(),
        headers={"X-Account-ID": os.environ.get("PREDASTORE_ACCOUNT", "000000000000")},
        timeout=30,
    )
    document = json.loads(reply.data)
    if "Nats-Service-Error-Code" in (reply.headers or {}):
        raise S3Error(document)
    return document


async def main():
    async with await connect() as connection:
        try:
            await call(connection, "CreateBucket", Bucket=BUCKET)
        except S3Error as error:
            if error.code != "BucketAlreadyOwnedByYou":
                raise

        # A body in base64 may have 512 KiB. Larger ones are streamed: see docs/reference/nats-api.md.
        body = base64.b64encode(b"hello").decode()
        stored = await call(connection, "PutObject", Bucket=BUCKET, Key=KEY, Body=body, ContentType="text/plain")
        print("stored", KEY, "with the ETag", stored["ETag"])

        found = await call(connection, "GetObject", Bucket=BUCKET, Key=KEY)
        print("read", base64.b64decode(found["Body"]).decode())

        # A page has up to 1,000 objects. Pass its NextContinuationToken as ContinuationToken for the next.
        page = await call(connection, "ListObjectsV2", Bucket=BUCKET, Prefix="python/")
        for entry in page.get("Contents", []):
            print("listed", entry["Key"], "with", entry["Size"], "bytes")

        try:
            await call(connection, "HeadObject", Bucket=BUCKET, Key="missing")
        except S3Error as error:
            if error.code != "NoSuchKey":
                raise
            print("a missing object gives NoSuchKey")


asyncio.run(main())
