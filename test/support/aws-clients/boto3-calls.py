"""Makes the boto3 calls that aws-clients.ts sends as JSON lines, each with its own environment."""

import json
import os
import sys

import boto3
import botocore.loaders
import botocore.session
from botocore.config import Config
from botocore.exceptions import ClientError

BASE_ENVIRONMENT = dict(os.environ)
# Sessions share the service models, which take longer to load than a call takes.
LOADER = botocore.loaders.create_loader()


def perform(call):
    os.environ.clear()
    os.environ.update({**BASE_ENVIRONMENT, **call["environment"]})
    session = botocore.session.get_session()
    session.register_component("data_loader", LOADER)
    presigns = call["operation"] == "Presign"
    config = Config(signature_version="s3v4") if presigns else None
    endpoint = call["environment"]["AWS_ENDPOINT_URL"]
    client = boto3.Session(botocore_session=session).client(call["service"], endpoint_url=endpoint, config=config)
    if presigns:
        return {"Url": client.generate_presigned_url("get_object", call["request"])}
    reply = getattr(client, botocore.xform_name(call["operation"]))(**call["request"])
    if "Body" in reply:
        reply["Body"] = reply["Body"].read().decode()
    return reply


for line in sys.stdin:
    try:
        answer = {"reply": perform(json.loads(line))}
    except ClientError as error:
        answer = {"code": error.response["Error"].get("Code"), "message": str(error)}
    except Exception as error:
        answer = {"message": repr(error)}
    print(json.dumps(answer, default=str), flush=True)
