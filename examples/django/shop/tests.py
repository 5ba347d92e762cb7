from django.test import TestCase, override_settings

from shop.tasks import send_welcome


@override_settings(TASKS={"default": {"BACKEND": "django.tasks.backends.dummy.DummyBackend"}})
class SignUpTest(TestCase):
    def test_a_new_user_is_welcomed(self):
        self.client.post("/sign-up", {"name": "ada"})
        [enqueued] = send_welcome.get_backend().results
        self.assertEqual(send_welcome.call(*enqueued.args), "Welcome, ada!")
