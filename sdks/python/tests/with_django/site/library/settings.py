import os
from urllib.parse import urlsplit

_url = urlsplit(os.environ["DATABASE_URL"])

SECRET_KEY = "test"
INSTALLED_APPS = ["django.contrib.contenttypes", "corvo.django", "library"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": _url.path[1:],
        "USER": _url.username,
        "HOST": _url.hostname,
        "PORT": _url.port,
        "CONN_MAX_AGE": None,  # connections are kept, so that they can go stale
    }
}
TASKS = {
    "default": {"BACKEND": "corvo.django.Backend", "QUEUES": ["default", "idle", "other", "stopping"]},
    "pooled": {"BACKEND": "corvo.django.Backend", "OPTIONS": {"process": True}},
    "retrying": {
        "BACKEND": "corvo.django.Backend",
        "QUEUES": ["default", "stopping"],
        "OPTIONS": {"max_attempts": 3, "backoff": "none"},
    },
}
