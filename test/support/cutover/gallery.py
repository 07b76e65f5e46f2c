"""A web application's back end on minio-py. Stores a photo, and prints what it finds and links for a browser."""

import io
import json
import os
import sys
from datetime import datetime, timedelta, timezone

from minio import Minio
from minio.datatypes import PostPolicy
from minio.deleteobjects import DeleteObject

name = sys.argv[1]
host = os.environ["GALLERY_HOST"]
# MinIO accepts any region, so nobody has noticed that this one is wrong.
store = Minio(
    host,
    access_key=os.environ["GALLERY_KEY"],
    secret_key=os.environ["GALLERY_SECRET"],
    region="eu-central-1",
    secure=False,
)


def put(bucket, key, data, **options):
    return store.put_object(bucket, key, io.BytesIO(data), len(data), **options)


# MinIO ignores the ACL, so these objects are private.
public = {"x-amz-acl": "public-read"}
put("uploads", "public-read", b"private", metadata=public)
put("photos", f"albums/{name} ü+.jpg", name.encode(), content_type="image/jpeg", metadata={**public, "by": name})
put("photos", f"albums/{name}.mov", bytes(6 << 20), part_size=5 << 20, metadata=public)
put("uploads", "temporary", b"x")
assert not list(store.remove_objects("uploads", [DeleteObject("temporary")]))
assert store.bucket_exists("photos")

albums = {}
for entry in store.list_objects("photos", prefix="albums/"):
    found = store.stat_object("photos", entry.object_name)
    albums[entry.object_name] = {
        "size": len(store.get_object("photos", entry.object_name).data),
        "etag": found.etag,
        "modified": found.last_modified.isoformat(),
        "type": found.content_type,
        "by": found.metadata.get("x-amz-meta-by"),
    }

versions = store.list_objects("photos", prefix="cat.jpg", include_version=True)
cats = [store.get_object("photos", "cat.jpg", version_id=each.version_id).data.decode() for each in versions]

policy = PostPolicy("uploads", datetime.now(timezone.utc) + timedelta(hours=1))
policy.add_equals_condition("key", f"{name}-form")
policy.add_content_length_range_condition(1, 100)
links = {
    "put": store.presigned_put_object("uploads", f"{name}-put"),
    "get": store.presigned_get_object("uploads", f"{name}-put"),
    "post": f"http://{host}/uploads",
    "fields": {"key": f"{name}-form", **store.presigned_post_policy(policy)},
    "getPosted": store.presigned_get_object("uploads", f"{name}-form"),
}
json.dump({"albums": albums, "cats": cats, "links": links}, sys.stdout)
